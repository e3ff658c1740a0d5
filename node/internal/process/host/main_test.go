package host_test

import (
	"testing"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

func TestMain(m *testing.M) {
	stage := operator.RestoreStep{Action: operator.Stage, Backup: "b"}

	host.Operator.Register = func(h *host.Host, cfg host.Config) {
		o := &operator.Service{Kinds: cfg.Kinds.Kinds, Images: cfg.Images, Offers: cfg.Offers, Driver: h.Driver}
		h.Register(o.Commands()...)
	}
	host.Operator.Bodies = map[string]any{
		handoff.MessageBackup:   &operator.BackupQuery{},
		operator.RestoreMessage: &stage,
		handoff.MessageRecover:  &operator.RecoverStep{Step: stage, Overwrite: operator.Absent},
		handoff.MessageDescribe: &operator.DescribeQuery{},
		handoff.MessageRepair:   &operator.Repair{State: operator.Payload{Inline: []byte("{}")}, Force: true},
	}
	host.Operator.RestoreSteps = func(record []byte) (steps []any) {
		for _, action := range []operator.RestoreAction{operator.Stage, operator.Commit, operator.Release} {
			steps = append(steps, &operator.RestoreStep{Action: action, Backup: "b", Saved: operator.Saved{Record: record}})
		}

		return steps
	}
	host.Operator.SavedRecord = func(body handoff.Body) ([]byte, error) {
		reply, err := operator.DecodeReply[operator.BackupReply](body)
		if err != nil {
			return nil, err
		}

		return reply.Saved.Record, nil
	}

	m.Run()
}
