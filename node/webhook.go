package node

import (
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/node/internal/release/hooks"
)

func (c Config) webhook() hooks.Endpoint {
	//nolint:gosec // a setting's name, not a credential
	return hooks.Endpoint{URL: c.Webhook, TokenFile: c.WebhookTokenFile, TokenSetting: "webhook-token-file"}
}

func (c Config) validWebhook() error {
	endpoint := c.webhook()

	switch err := endpoint.ValidateURL(); {
	case c.Webhook == "" && c.WebhookTokenFile != "":
		return errors.New("webhook-token-file requires webhook")
	case c.Webhook != "" && err != nil:
		return fmt.Errorf("webhook: %w", err)
	}

	_, err := endpoint.Token()

	return err
}
