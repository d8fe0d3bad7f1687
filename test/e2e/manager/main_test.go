package manager

import (
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
