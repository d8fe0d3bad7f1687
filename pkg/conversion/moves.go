package conversion

import (
	"encoding/base32"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"
)

const (
	// wildcard stands for each item of a list, and for each value of a map.
	wildcard = "*"

	// pathPrefix starts the path of the webhook. CRDs store that path, so a change to its format
	// needs another prefix.
	pathPrefix = "/moves/"
	// pathSegmentLength is below the API server's limit of 253.
	pathSegmentLength = 200
)

// MaxPathBytes is the length of the longest path that [Configure] gives to a webhook. The
// MaxHeaderBytes of the server must be larger.
const MaxPathBytes = 32 << 10

// commonFields are in every object, whether or not its schema lists them.
var commonFields = []string{"apiVersion", "kind", "metadata"}

// pathEncoding has no capital letters, because the API server allows none in the path.
var pathEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// versionMoves maps a version to the moves that turn the original fields into the fields of that
// version. A version without moves has the original fields.
type versionMoves map[string][]move

type move struct {
	From field `json:"from"`
	To   field `json:"to"`
}

// field is one end of a move.
type field struct {
	Path []string `json:"path"`
	// Kept is the number of leading names in Path that the other version has too. The remaining
	// parents come and go with their fields.
	Kept int `json:"kept"`
}

// upTo returns the first depth+1 names of the path, joined with dots.
func (f field) upTo(depth int) string { return strings.Join(f.Path[:depth+1], ".") }

func (f field) String() string { return strings.Join(f.Path, ".") }

func (m move) String() string { return m.From.String() + ":" + m.To.String() }

func (m move) reversed() move { return move{From: m.To, To: m.From} }

// sharedParents returns the number of leading parents that both ends of m have in common.
func (m move) sharedParents() (count int) {
	for count < min(len(m.From.Path), len(m.To.Path))-1 && m.From.Path[count] == m.To.Path[count] {
		count++
	}
	return count
}

// parseMove parses a move in the form OLD:NEW. It leaves Kept unset.
func parseMove(text string) (move, error) {
	from, to, _ := strings.Cut(strings.TrimSpace(text), ":")
	m := move{From: field{Path: strings.Split(from, ".")}, To: field{Path: strings.Split(to, ".")}}
	return m, m.validate()
}

func (m move) validate() error {
	shared := m.sharedParents()
	for _, path := range [][]string{m.From.Path, m.To.Path} {
		switch {
		case len(path) == 0 || slices.Contains(path, ""):
			return fmt.Errorf("got the move %q, want OLD:NEW, such as spec.image:spec.container.image", m)
		case slices.Contains(commonFields, path[0]):
			return fmt.Errorf("the move %s: %s is the same in all versions", m, path[0])
		case path[0] == "status" && shared == 0:
			return fmt.Errorf("the move %s: a field cannot enter or leave the status", m)
		case slices.Contains(path[shared:], wildcard):
			return fmt.Errorf("the move %s: a field cannot enter or leave a list or a map, and a list needs a move of its own", m)
		}
	}
	return nil
}

// webhookPath encodes the moves as the path of a webhook.
func (v versionMoves) webhookPath() (string, error) {
	text, err := json.Marshal(v, json.Deterministic(true))
	if err != nil {
		return "", err
	}
	var segments []string
	for segment := range slices.Chunk(pathEncoding.AppendEncode(nil, text), pathSegmentLength) {
		segments = append(segments, string(segment))
	}
	path := pathPrefix + strings.Join(segments, "/")
	if len(path) > MaxPathBytes {
		return "", fmt.Errorf("the moves take %d bytes, but at most %d fit: move a parent instead of its fields", len(path), MaxPathBytes)
	}
	return path, nil
}

// parseWebhookPath is the inverse of webhookPath.
func parseWebhookPath(path string) (versionMoves, error) {
	var moves versionMoves
	text, err := pathEncoding.DecodeString(strings.ReplaceAll(strings.TrimPrefix(path, pathPrefix), "/", ""))
	if err == nil {
		err = json.Unmarshal(text, &moves)
	}
	if err != nil {
		return nil, fmt.Errorf("read the moves from the path: %w", err)
	}
	for _, list := range moves {
		for _, m := range list {
			if err := m.validate(); err != nil {
				return nil, err
			}
		}
	}
	return moves, nil
}
