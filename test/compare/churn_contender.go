package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/pprof"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// runChurn is the process of one contender in the part churn. It prints a line after its first
// sync, and waits for SIGUSR1. When the changes have ended, it prints its figures as JSON.
func runChurn(name, faultName string, bytesPerSecond float64) {
	start := make(chan os.Signal, 1)
	signal.Notify(start, syscall.SIGUSR1)
	fault := churnFaults[faultName]
	network := newNetwork(fault, bytesPerSecond)
	config := must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	config.Wrap(network.wrap)

	pods := newPodInformer(name, config)
	var newest atomic.Int64 // when the newest change in the cache was written, in Unix nanoseconds
	must(pods.AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, pod any) {
		sent := must(time.Parse(time.RFC3339Nano, pod.(*corev1.Pod).Annotations[sentAnnotation]))
		newest.Store(max(newest.Load(), sent.UnixNano()))
	}}))
	go pods.RunWithContext(ctx)
	cache.WaitForCacheSync(nil, pods.HasSynced)
	fmt.Println("synced")

	<-start
	if *profiles != "" {
		check(pprof.StartCPUProfile(must(os.Create(filepath.Join(*profiles, name+"-"+faultName+".cpu")))))
	}
	network.start()
	newest.Store(time.Now().UnixNano())
	if i, ok := pods.(*informer.Informer); ok {
		go repeatEvenly(fault.checks, i.CheckConsistency)
		go repeatEvenly(fault.confirmations, i.Confirm)
	}
	figures := sampleLag(pods, func() time.Duration { return time.Since(time.Unix(0, newest.Load())) })
	pprof.StopCPUProfile()
	maps.Copy(figures, network.figures())
	check(json.NewEncoder(os.Stdout).Encode(figures))
	<-start // stay alive, so that the usage can be read from /proc
}

// newPodInformer returns the informer of a contender. All contenders drop the managedFields. With -fields, they keep only
// podFields and the annotations.
func newPodInformer(name string, config *rest.Config) cache.SharedIndexInformer {
	o, peerTransform := informer.Options{Transform: informer.StripManagedFields}, informer.StripManagedFields
	if *churnFields {
		o = informer.Options{Fields: append([]string{"metadata.annotations"}, podFields...)}
		peerTransform = func(pod informer.Object) {
			annotations := pod.GetAnnotations()
			keepPodFields(pod)
			pod.SetAnnotations(annotations)
		}
	}
	switch name {
	case ours:
		return must(informer.New[*corev1.Pod](config, podResource, o))
	case listerWatcher:
		source := must(informer.NewListerWatcher[*corev1.Pod](config, podResource,
			informer.ListerWatcherOptions{Fields: o.Fields, Transform: o.Transform}))
		return cache.NewSharedIndexInformer(source, &corev1.Pod{}, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	}
	return newClientGoPodInformer(config, peerTransform)
}

// repeatEvenly calls f the given number of times during the run.
func repeatEvenly(count int, f func()) {
	for range count {
		time.Sleep(*churnFor / time.Duration(count+1))
		f()
	}
}

// sampleLag compares the true lag with the informer's status, once a second until the run ends.
func sampleLag(pods cache.SharedIndexInformer, lag func() time.Duration) sample {
	s := sample{}
	i, isOurs := pods.(*informer.Informer)
	if isOurs {
		s[staleTime], s[unreportedTime] = 0, 0
	}
	for start := time.Now(); time.Since(start) < *churnFor; time.Sleep(time.Second) {
		s[trueLag] = max(s[trueLag], lag().Seconds())
		if !isOurs {
			continue
		}
		status := i.Status()
		s[reportedLag] = max(s[reportedLag], status.Lag.Seconds())
		if status.Err != nil {
			s[staleTime]++
		} else if lag() > time.Minute {
			s[unreportedTime]++
		}
	}
	return s
}
