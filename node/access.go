package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/input"
)

// readKindTokens reads the file of --gateway-kind-tokens-file, or nothing for an empty name. Errors quote neither
// the content, which is secret, nor the path, because an operator may have given a token in its place.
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
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}

		token, list, _ := strings.Cut(line, " ")
		kinds := strings.Fields(strings.ReplaceAll(list, ",", " "))

		if !validKinds(kinds) || strings.HasSuffix(token, ":") || strings.Contains(token, ",") {
			return nil, fmt.Errorf("gateway-kind-tokens-file: line %d: want a token, "+
				"a space and the names of its kinds, as in: TOKEN cart,order", i+1)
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

// minRotatedToken is the minimum length of each token when a rotation lists two.
const minRotatedToken = 8

// validRotation checks a token setting, which may hold two tokens on separate lines during a rotation. It rejects
// extra lines that look like a comment or heading, which would otherwise be accepted as tokens.
func validRotation(setting, text string) error {
	tokens := input.Tokens(text)
	suspect := func(token string) bool {
		return len(token) < minRotatedToken || strings.ContainsAny(token, " \t") ||
			strings.ContainsAny(token[:1], "#;[") || strings.HasSuffix(token, ":")
	}

	if len(tokens) > 2 || (len(tokens) == 2 && slices.ContainsFunc(tokens, suspect)) {
		return fmt.Errorf("%s: the token has several lines; "+
			"give one token, or during a rotation two of at least %d characters, without spaces or comments",
			setting, minRotatedToken)
	}

	return nil
}

func shareToken(a, b string) bool {
	return slices.ContainsFunc(input.Tokens(a), func(token string) bool { return slices.Contains(input.Tokens(b), token) })
}

// validLimitedTokens checks the token settings. A read-only or per-kind token restricts its holder only if a
// full-access token is also set and differs from it.
func (c Config) validLimitedTokens() error {
	errs := []error{
		validRotation("admin-token-file", c.AdminToken), validRotation("admin-read-token-file", c.AdminReadToken),
		validRotation("gateway-token-file", c.GatewayToken),
	}

	switch {
	case c.AdminReadToken == "":
	case c.AdminToken == "":
		errs = append(errs,
			errors.New("admin-read-token-file requires admin-token-file; without an admin token, every request has full access"))
	case shareToken(c.AdminReadToken, c.AdminToken):
		errs = append(errs, errors.New("the read-only token equals the admin token; use a different one"))
	}

	if c.GatewayKindTokens != nil && c.GatewayToken == "" {
		errs = append(errs,
			errors.New("gateway-kind-tokens-file requires gateway-token-file; without a gateway token, every request reaches all kinds"))
	}

	for token, kinds := range c.GatewayKindTokens {
		switch {
		case token == "" || !validKinds(kinds):
			errs = append(errs, errors.New("GatewayKindTokens has an empty token, or one without valid kind names"))
		case shareToken(token, c.GatewayToken):
			errs = append(errs,
				errors.New("a token in gateway-kind-tokens-file equals the gateway token, which reaches all kinds; use a different one"))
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
