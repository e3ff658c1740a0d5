package outbox

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestSurveyWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "survey", &SurveyRequest{})
	wiretest.Message(t, "surveyed", &SurveyResponse{
		Shards: []segue.ShardID{1, 300}, Pending: map[string][]handoff.ClientID{"account/1": {{handoff.ClientOnce, 7}}},
	})
}
