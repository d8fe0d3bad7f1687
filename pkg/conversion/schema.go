package conversion

import (
	"encoding/json/v2"
	"fmt"
	"slices"
)

const (
	keywordDefault       = "default"
	keywordRules         = "x-kubernetes-validations"
	keywordMapKeys       = "x-kubernetes-list-map-keys"
	keywordUnknownFields = "x-kubernetes-preserve-unknown-fields"
)

// schema describes one field of a version.
type schema struct {
	path       string             // the field's path before any move
	children   map[string]*schema // the items of a list and the values of a map are named "*"
	keywords   map[string]any     // those that affect the field's value, such as type and maximum
	isRequired bool

	containsMove bool
	isTransient  bool // true for a parent that a move has created or removed
}

func parseSchema(openAPI map[string]any, path string) *schema {
	s := &schema{path: path, children: map[string]*schema{}, keywords: map[string]any{}}
	for keyword, content := range openAPI {
		nested, isObject := content.(map[string]any)
		switch {
		case keyword == "properties":
			required, _ := openAPI["required"].([]any)
			for name, property := range nested {
				property, _ := property.(map[string]any)
				s.children[name] = parseSchema(property, join(path, name))
				s.children[name].isRequired = slices.Contains(required, any(name))
			}
		case isObject && (keyword == "items" || keyword == "additionalProperties"):
			s.children[wildcard] = parseSchema(nested, join(path, wildcard))
		case !slices.Contains([]string{"required", "description", "title", "example", "externalDocs"}, keyword):
			s.keywords[keyword] = content
		}
	}
	return s
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// isAlwaysSet reports whether the field has a value whenever its parent has one.
func (s *schema) isAlwaysSet() bool { return s.isRequired || s.keywords[keywordDefault] != nil }

// move performs m on the root schema s. It returns the parents of both ends, from the outermost to
// the innermost and without s.
func (s *schema) move(m move) (from, to []*schema, err error) {
	from = []*schema{s}
	for depth, name := range m.From.Path {
		if from[depth].children[name] == nil {
			return nil, nil, fmt.Errorf("there is no %s to move", m.From.upTo(depth))
		}
		from = append(from, from[depth].children[name])
	}
	shared, last := m.sharedParents(), len(m.From.Path)-1
	moved, from := from[last+1], from[:last+1]
	delete(from[last].children, m.From.Path[last])
	for depth := last; depth > shared && len(from[depth].children) == 0; depth-- {
		from[depth].isTransient = true
		delete(from[depth-1].children, m.From.Path[depth-1])
	}

	to = slices.Clone(from[:shared+1])
	for depth := shared; depth < len(m.To.Path); depth++ {
		name, isLast := m.To.Path[depth], depth == len(m.To.Path)-1
		existing := to[depth].children[name]
		switch {
		case existing == nil && isLast:
			to[depth].children[name] = moved
		case existing == nil:
			created := &schema{path: m.To.upTo(depth), children: map[string]*schema{}, keywords: map[string]any{"type": "object"}}
			created.isTransient = true
			to[depth].children[name] = created
		case isLast || existing.keywords["type"] != "object" || existing.children[wildcard] != nil:
			return nil, nil, fmt.Errorf("%s collides with %s: move that field away first", moved.path, existing.path)
		}
		if !isLast {
			to = append(to, to[depth].children[name])
		}
	}

	for _, parent := range slices.Concat(from[shared:], to[shared:]) {
		if parent.keywords[keywordUnknownFields] == true {
			return nil, nil, fmt.Errorf("%s can collide with the unknown fields of %s", moved.path, parent.path)
		}
	}
	for _, parent := range slices.Concat(from, to) {
		parent.containsMove = true
	}
	for depth, parent := range from[:shared+1] {
		if err := parent.moveInKeywords(m, depth); err != nil {
			return nil, nil, err
		}
	}
	return from[1:], to[1:], nil
}

// moveInKeywords performs m in the keywords that name fields. s is a parent of both ends of m, at
// the given depth.
func (s *schema) moveInKeywords(m move, depth int) error {
	if keys, ok := s.keywords[keywordMapKeys].([]any); ok && len(m.From.Path) == depth+2 {
		if index := slices.Index(keys, any(m.From.Path[depth+1])); index >= 0 {
			keys = slices.Clone(keys)
			keys[index] = m.To.Path[depth+1]
			s.keywords[keywordMapKeys] = keys
		}
	}
	if s.keywords[keywordDefault] == nil {
		return nil
	}
	defaultValue := &value{raw: []byte(toJSON(s.keywords[keywordDefault]))}
	m.apply(defaultValue, depth)
	var converted any
	err := json.Unmarshal(defaultValue.encode(), &converted)
	s.keywords[keywordDefault] = converted
	return err
}

// toJSON encodes a part of an unstructured object, which cannot fail.
func toJSON(content any) string {
	text, _ := json.Marshal(content, json.Deterministic(true), lenient)
	return string(text)
}
