//go:build long

package wire

import "testing"

// TestUnmarshalAgreesWithClientGo decodes one round of random objects, and this test decodes five.
func TestUnmarshalAgreesWithClientGoAllSeeds(t *testing.T) { testUnmarshalAgreesWithClientGo(t, 5) }

func TestMaskAgreesWithTrimmingAllSeeds(t *testing.T) { testMaskAgreesWithTrimming(t, 20) }
