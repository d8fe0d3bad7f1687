package main

import (
	"testing"

	"example.com/platform/internal/footest"
)

func TestPrintsChangesDespiteAnUndecodableFoo(t *testing.T) { footest.CheckOutput(t, run) }
