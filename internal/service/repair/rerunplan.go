package repair

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/taskpayload"
	"github.com/fairlead/fairlead/internal/core/history"
)

// PlanRerun decides which of the done jobs that q selects get a copy. It changes nothing. If resume is not empty, it
// leaves out the jobs that have a copy with that token.
func (s *Service) PlanRerun(ctx context.Context, q api.JobQuery, resume string) (_ *api.RerunPlan, err error) {
	if s.Queue.KeptPayload() == 0 {
		return nil, &api.Error{Code: api.CodeNotRerunnable, Message: fmt.Sprintf(
			"no job of queue %s can run again, because the payloads of done jobs are not kept: to keep them, set history.max_payload on the queue", s.Queue.Name)}
	}
	p := &planner{Service: s, plan: api.RerunPlan{Seqs: []uint64{}, Skipped: []api.SkippedRerun{}}, byIdentity: map[identity]*family{}}
	if resume != "" {
		if p.copies, err = s.Broker.Jobs.Copies(ctx, s.Queue.Name, api.JobQuery{ID: q.ID, Key: q.Key, Kind: q.Kind}, resume); err != nil {
			return nil, err
		}
	}
	if p.plan.Unsearched, err = s.Broker.Jobs.EachDone(ctx, &s.Queue, q, p.add); err != nil {
		return nil, err
	}
	slices.SortFunc(p.families, func(a, b *family) int { return cmp.Compare(a.first, b.first) })
	runBy, err := p.followChains(ctx)
	if err != nil {
		return nil, err
	}
	for _, f := range p.families {
		p.decide(f, runBy[cmp.Or(f.task.ID, f.id)]) // without a payload, only the job has the id
	}
	slices.SortFunc(p.plan.Skipped, func(a, b api.SkippedRerun) int { return cmp.Compare(a.Seq, b.Seq) })
	return &p.plan, nil
}

// planner holds the state of one call of [Service.PlanRerun]. It keeps no payloads.
type planner struct {
	*Service
	plan       api.RerunPlan
	copies     map[uint64]uint64 // those of the interrupted run, by their originals
	families   []*family
	byIdentity map[identity]*family
}

// identity is equal for the jobs that do the same work. A framework's task keeps its id in each retry, and when a
// chain sends it again. Any other job is known by the first job of its reruns.
type identity struct {
	key, id, task string
	original      uint64
}

// family holds the selected jobs with one identity. Only the latest gets a copy, because the others may be failed tries.
type family struct {
	first   uint64 // the sequence of the oldest original, which is the family's place in the order
	latest  uint64
	others  []uint64
	key, id string
	task    taskpayload.Task // of the latest job
	failed  bool             // the last attempt of the latest job has an error
	refusal error            // why the latest job cannot run again, as far as the plan knows
	copied  uint64           // the sequence of the copy that the interrupted run has made, or 0
}

func (p *planner) add(job *api.Job, input *history.Input, why string) {
	if job.EndedAt.After(p.plan.Until) {
		p.plan.Until = job.EndedAt
	}
	c, refusal := p.copyOf(job, input, why)
	who := identity{original: c.original}
	if c.task.ID != "" {
		who = identity{key: job.Key, id: job.ID, task: c.task.ID}
	}
	f := p.byIdentity[who]
	if f == nil {
		f = &family{first: c.original, key: job.Key, id: job.ID}
		p.byIdentity[who], p.families = f, append(p.families, f)
	} else {
		f.others = append(f.others, min(f.latest, job.Seq))
	}
	f.first, f.copied = min(f.first, c.original), cmp.Or(f.copied, p.copies[c.original])
	if job.Seq > f.latest {
		f.latest, f.task, f.failed, f.refusal = job.Seq, c.task, endedWithError(job), refusal
	}
}

// followChains returns the tasks that the chains of the selected tasks run, by id, each with the job that starts its
// chain. A task that is refused runs nothing, so followChains finds those refusals now.
func (p *planner) followChains(ctx context.Context) (runBy map[string]uint64, _ error) {
	runBy = map[string]uint64{}
	for _, f := range p.families {
		if len(f.task.Followers) == 0 {
			continue
		}
		if f.copied == 0 && f.refusal == nil && runBy[f.task.ID] == 0 {
			f.refusal = p.checkRelatives(ctx, &api.Job{Seq: f.latest, Key: f.key, ID: f.id}, f.task, f.failed)
			if f.refusal != nil && !concernsOneJob(f.refusal) {
				return nil, f.refusal
			}
		}
		if f.copied == 0 && f.refusal != nil {
			continue
		}
		for _, id := range f.task.Followers {
			if id != f.task.ID && runBy[id] == 0 {
				runBy[id] = cmp.Or(runBy[f.task.ID], f.latest)
			}
		}
	}
	return runBy, nil
}

// decide puts the jobs of a family into the plan. head is the job whose chain runs the family's task, or 0.
func (p *planner) decide(f *family, head uint64) {
	skip := func(seq uint64, reason api.SkipReason, format string, values ...any) {
		p.plan.Skipped = append(p.plan.Skipped, api.SkippedRerun{Seq: seq, Reason: reason, Message: fmt.Sprintf(format, values...)})
	}
	for _, seq := range f.others {
		skip(seq, api.SkipSameJob, "job %d is a later run of job %d, and stands for both", f.latest, seq)
	}
	switch {
	case f.copied > 0:
		skip(f.latest, api.SkipCopied, "job %d already runs again as job %d", f.latest, f.copied)
	case head > 0:
		skip(f.latest, api.SkipInChain, "job %d runs again in the chain of job %d", f.latest, head)
	case f.refusal != nil:
		skip(f.latest, api.SkipRefused, "%s", asAPIError(f.refusal).Message)
	default:
		p.plan.Seqs = append(p.plan.Seqs, f.latest)
	}
}
