//go:build long

package webapphistory

import "testing"

func TestWebAppInRandomHistoriesAllSeeds(t *testing.T) { playHistories(t, 200) }
