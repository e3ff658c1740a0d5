package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/input"
)

// readKindTokens reads a gateway-kind-tokens-file, or nothing for an empty name. Errors quote neither
// the content nor the path, because either may be a token in the wrong place.
func readKindTokens(file string) (tokens map[string][]string, err error) {
	if file == "" {
		return tokens, nil
	}

	content, err := os.ReadFile(file)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}

	if err != nil {
		return nil, fmt.Errorf("gateway-kind-tokens-file: %w: give the path of a readable file", err)
	}

	tokens = map[string][]string{}

	for i, line := range strings.Split(input.Text(content), "\n") {
		line, _, _ = strings.Cut(" "+strings.ReplaceAll(line, "\t", " "), " #")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}

		token, list, _ := strings.Cut(line, " ")
		kinds := strings.Fields(strings.ReplaceAll(list, ",", " "))

		if !validKinds(kinds) || strings.HasSuffix(token, ":") || strings.Contains(token, ",") {
			return nil, fmt.Errorf("gateway-kind-tokens-file: line %d: want a token, a space and the names of its kinds, as in: TOKEN cart,order", i+1)
		}

		tokens[token] = append(tokens[token], kinds...)
	}

	return tokens, nil
}

func validKinds(kinds []string) bool {
	for _, kind := range kinds {
		if segue.ValidateKind(kind) != nil {
			return false
		}
	}

	return len(kinds) > 0
}

// validLimitedTokens checks that each limited token really limits its holder.
func (c Config) validLimitedTokens() error {
	var errs []error

	switch {
	case c.AdminReadToken == "":
	case c.AdminToken == "":
		errs = append(errs, errors.New("admin-read-token-file requires admin-token-file; without an admin token, every request has full access"))
	case c.AdminReadToken == c.AdminToken:
		errs = append(errs, errors.New("the read-only token equals the admin token; use a different one"))
	}

	if c.GatewayKindTokens != nil && c.GatewayToken == "" {
		errs = append(errs, errors.New("gateway-kind-tokens-file requires gateway-token-file; without a gateway token, every request reaches all kinds"))
	}

	for token, kinds := range c.GatewayKindTokens {
		switch {
		case token == "" || !validKinds(kinds):
			errs = append(errs, errors.New("GatewayKindTokens has an empty token, or one without valid kind names"))
		case token == c.GatewayToken:
			errs = append(errs, errors.New("a token in gateway-kind-tokens-file equals the gateway token, which reaches all kinds; use a different one"))
		}
	}

	return errors.Join(errs...)
}

func (c Config) limitedAdminTokens() []httpapi.LimitedToken {
	return []httpapi.LimitedToken{{Token: c.AdminReadToken}}
}

func (c Config) limitedGatewayTokens() []httpapi.LimitedToken {
	var tokens []httpapi.LimitedToken
	for token, kinds := range c.GatewayKindTokens {
		tokens = append(tokens, httpapi.LimitedToken{Token: token, Kinds: kinds})
	}

	return tokens
}
