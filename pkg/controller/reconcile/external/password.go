package external

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
)

// PasswordKey is the key of the Secret under which EnsurePassword publishes the password.
const PasswordKey = "password"

// The Secret also holds the state of a rotation, so that one write completes it.
const (
	nextKey    = "next-password"
	versionKey = "password-version"
)

// Password describes a password in an external system. Both functions are required, and their
// errors must not contain the password.
type Password struct {
	// Version comes from the object's spec. Any change of it causes one rotation.
	Version string
	// Works logs in with a password. It returns false only if the system has rejected the password,
	// and an error if the system could not tell. During a rotation, status.CheckFailed has no
	// effect on that error.
	Works func(ctx context.Context, password string) (bool, error)
	// Set changes the password, with the controller's own credentials.
	Set func(ctx context.Context, password string) error
}

// EnsurePassword makes sure that the named Secret holds a password that works. It generates a new
// one if the Secret has none, if the Version has changed, or if the system rejects the stored one,
// as after the restore of an old Secret. It returns nil only after a successful login.
//
// The Secret must exist, and nothing else may write its keys password, next-password and
// password-version. Create it without data by calling child.Set.Create, which refuses a Secret that
// belongs to something else. EnsurePassword needs the RBAC verbs get and update.
//
// A new password is stored under next-password before the system gets it, so no crash or lost
// answer loses it. It is published under [PasswordKey] once it works. The published password fails
// between those two steps, which after a crash or an error is until the next reconcile.
func EnsurePassword(ctx context.Context, secrets coreclient.SecretInterface, name string, p Password) error {
	// A cached Secret could give the system a password that has since been replaced.
	secret, err := secrets.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("read the password: %w", err)
	}
	if len(secret.Data[nextKey]) == 0 {
		if works, err := p.isCurrent(ctx, secret); works || err != nil {
			return err
		}
		if secret.Data == nil {
			secret.Data = map[string][]byte{}
		}
		secret.Data[nextKey] = []byte(rand.Text())
		if secret, err = secrets.Update(ctx, secret, metav1.UpdateOptions{}); err != nil {
			return fmt.Errorf("store the next password: %w", err)
		}
	}
	if err := p.activate(ctx, string(secret.Data[nextKey])); err != nil {
		return err
	}
	secret.Data[PasswordKey] = secret.Data[nextKey]
	secret.Data[versionKey] = []byte(p.Version)
	delete(secret.Data, nextKey)
	if _, err := secrets.Update(ctx, secret, metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("publish the password: %w", err)
	}
	return nil
}

// isCurrent reports whether the published password has the wanted version, and works.
func (p Password) isCurrent(ctx context.Context, secret *corev1.Secret) (bool, error) {
	if len(secret.Data[PasswordKey]) == 0 || string(secret.Data[versionKey]) != p.Version {
		return false, nil
	}
	return p.Works(ctx, string(secret.Data[PasswordKey]))
}

// activate makes the system accept password. It tries a login first, so that the old password stays
// in force while no login can confirm the new one.
func (p Password) activate(ctx context.Context, password string) error {
	if works, err := p.tryNext(ctx, password); works || err != nil {
		return err
	}
	if err := p.Set(ctx, password); err != nil {
		return err
	}
	if works, err := p.tryNext(ctx, password); works || err != nil {
		return err
	}
	return errors.New("the system does not accept the new password yet")
}

var errUnconfirmed = errors.New("the new password is not confirmed")

// tryNext logs in with a password that is not published yet. The published one might be missing or
// rejected, so a failed check must not keep the object Ready. A second wrapped error prevents that.
func (p Password) tryNext(ctx context.Context, password string) (bool, error) {
	works, err := p.Works(ctx, password)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errUnconfirmed, err)
	}
	return works, nil
}
