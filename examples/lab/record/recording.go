package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"regexp"
	"slices"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

//go:embed controller.go
var controllerSource string

//go:embed crd.yaml
var unvalidatedFooCRD []byte

// recording is everything that the page draws.
type recording struct {
	Source string // the text of controller.go
	Scenes []scene
}

type scene struct {
	ID, Title string // the ID is used in links
	Note      string // says what the scene shortens or simulates
	// Pipelines describes the two controllers of a scene that compares them.
	Pipelines []heading `json:",omitempty"`
	Steps     []step
}

type heading struct{ Name, Parts string }

type step struct {
	Sentence string
	Question *question `json:",omitempty"` // asks for a prediction of the next step
	States   []state   // one for each controller
}

type question struct {
	Text    string
	Choices []string
	Answer  int // an index of Choices
}

// state is the content of each part of one controller's pipeline.
type state struct {
	Call call `json:",omitzero"` // the latest call of this step

	APIServer      []object `json:",omitempty"`
	Lists, Watches int      // how often the Reflector has listed and watched
	WatchStatus    string   `json:",omitempty"`
	Events         []object `json:",omitempty"` // received, but not in the FIFO yet
	FIFO           []object `json:",omitempty"`
	Popped         []object `json:",omitempty"` // the delta that the informer is processing
	Store          []object `json:",omitempty"`
	Handled        []object `json:",omitempty"` // what the handler has received in this step
	Workqueue      workqueueState
	Workers        [2]workerState
	Healthz        string `json:",omitempty"` // the status and the body of the response

	// FIFO is filled in at the end of the scene. It holds the deltas with these indexes in the
	// sequence of all deltas that the informer has popped.
	fifoStart, fifoEnd int
}

// call is one call of the controller, or one action of the user.
type call struct {
	Caller string
	Part   string // the part of the pipeline that is highlighted
	Line   int    `json:",omitempty"` // in controller.go
	Result string
}

// object is a version of a Foo. In an event, a delta or a callback, it has a Type.
type object struct {
	Type                  string `json:",omitempty"`
	Name                  string
	Spec, Status, Version string `json:",omitempty"`
}

type workerState struct {
	Key   string   `json:",omitempty"`
	Read  []object `json:",omitempty"`
	Error string   `json:",omitempty"`
}

// script describes a scene, and has the function that plays it.
type script struct {
	scene
	play func(*recorder)
}

// recorder collects the steps of one scene.
type recorder struct {
	ctx       context.Context
	control   *controlplane.ControlPlane
	scene     scene
	pipelines []*pipeline
}

func record(ctx context.Context, control *controlplane.ControlPlane, s script) scene {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	check(control.Apply(ctx, unvalidatedFooCRD))
	r := &recorder{ctx: ctx, control: control, scene: s.scene}
	s.play(r)

	// A RealFIFO exposes only its length. Its content at each step is what came out of it next.
	for n, p := range r.pipelines {
		p.drainFIFO()
		for _, step := range r.scene.Steps {
			state := &step.States[n]
			state.FIFO = p.allPopped[state.fifoStart:state.fifoEnd]
		}
	}
	return r.scene
}

// step records the current state of each pipeline, with a sentence that says what has just
// happened.
func (r *recorder) step(sentence string) {
	s := step{Sentence: sentence}
	for _, p := range r.pipelines {
		s.States = append(s.States, p.snapshot())
	}
	r.scene.Steps = append(r.scene.Steps, s)
}

// ask adds a question about the next step to the latest step. answer must be one of the choices.
func (r *recorder) ask(text, answer string, choices ...string) {
	r.scene.Steps[len(r.scene.Steps)-1].Question = &question{text, choices, slices.Index(choices, answer)}
}

// recordingInPage matches the element of the page that holds the recording.
var recordingInPage = regexp.MustCompile(`(?s)(<script type="application/json" id="recording">\n)(.*?)(\n</script>)`)

// insertInto returns page with its recording replaced. Each step gets a line, for readable diffs.
func (r recording) insertInto(page []byte) []byte {
	data := bytes.ReplaceAll(must(json.Marshal(r)), []byte(`{"Sentence"`), []byte("\n"+`{"Sentence"`))
	match := recordingInPage.FindSubmatchIndex(page)
	return slices.Concat(page[:match[4]], data, page[match[5]:])
}
