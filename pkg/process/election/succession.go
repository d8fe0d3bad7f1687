package election

import (
	"context"
	"os"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"
)

// succeedDeadLeader frees the Lease if a lock file proves that its holder is dead. It then gives a
// standby time to acquire the Lease, because the caches of this process are still empty. It sends
// no request unless it finds the file of a dead process.
func (e *Election) succeedDeadLeader(ctx context.Context) {
	dead := e.lockFile.deadPredecessors()
	if len(dead) == 0 {
		return
	}
	mayBeFreed, err := e.freeLease(ctx, dead)
	if err == nil {
		for _, process := range dead {
			os.Remove(process.path)
		}
	} else if ctx.Err() == nil {
		// The files stay, so that the next process can try again.
		klog.FromContext(ctx).Error(err, "Cannot free the Lease from a dead process, so it might have to expire",
			"lock", e.fence.Describe())
	}
	if mayBeFreed {
		select {
		case <-ctx.Done():
		case <-time.After(timingFor(e.leaseDuration).yieldPeriod):
		}
	}
}

// freeLease clears the holder of the Lease if the holder is one of the dead processes. The update
// has the resourceVersion of the read, so it never affects a later holder. mayBeFreed is also true
// if the update has failed in a way that leaves open whether it was stored.
func (e *Election) freeLease(ctx context.Context, dead []deadProcess) (mayBeFreed bool, _ error) {
	// The fence would take this update for a release, and end the term of this process. The
	// leaseClient would replace the leader's labels and selection.
	leases := e.lease.LeaseInterface
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		lease, err := leases.Get(ctx, e.leaseName.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		holder := ptr.Deref(lease.Spec.HolderIdentity, "")
		if !slices.ContainsFunc(dead, func(process deadProcess) bool { return process.identity == holder }) {
			return nil
		}
		lease.Spec.HolderIdentity = new("")
		_, err = leases.Update(ctx, lease, metav1.UpdateOptions{})
		mayBeFreed = !apierrors.IsConflict(err) && !apierrors.IsNotFound(err)
		if err == nil {
			klog.FromContext(ctx).Info("Freed the Lease of a dead leader, letting a standby take over",
				"lock", e.fence.Describe(), "leader", holder)
		}
		return err
	})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	return mayBeFreed, err
}
