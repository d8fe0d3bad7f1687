package main

// measureJobs measures a controller that runs one Job for each of its objects.
func (o *operator) measureJobs(size int, record recorder) {
	check(o.Apply(ctx, []byte(databaseCRD)))
	callLibrary("jobs")(o, size, record)
}
