//go:build long

package main

import "testing"

func TestHistoriesOfJobsAllSeeds(t *testing.T) { playHistories(t, 100) }
