package main

import (
	"testing"

	examplev1 "example.com/platform/apis/example/v1"
	"github.com/steadwatch/steadwatch/pkg/testing/crdtest"
)

func TestCRDsAdmitOnlyWhatDecodes(t *testing.T) {
	crdtest.CheckCRD(t, "manifests/crd/example.com_foos.yaml", &examplev1.Foo{})
	crdtest.CheckCRD(t, "manifests/crd/example.com_cronjobs.yaml", &examplev1.CronJob{})
	crdtest.CheckCRD(t, "manifests/crd/example.com_backups.yaml", &examplev1.Backup{})
	crdtest.CheckCRD(t, "manifests/crd/example.com_tenants.yaml", &examplev1.Tenant{})
	crdtest.CheckCRD(t, "manifests/crd/example.com_databases.yaml", &examplev1.Database{})
}
