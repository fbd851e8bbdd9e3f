package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/config"
)

// protections says of a queue whether it has each protection of the preset, by the setting that can switch it off.
var protections = map[string]func(config.Queue) bool{
	"fair_share":                   func(q config.Queue) bool { return q.FairShare.Enabled },
	"fair_share.by":                func(q config.Queue) bool { return q.FairShare.By == config.ShareByTime },
	"fair_share.spare_slots":       config.Queue.KeepsSpareSlots,
	"fair_share.slow_start":        config.Queue.StartsSlowly,
	"fair_share.storage":           func(q config.Queue) bool { return q.FairShare.Storage },
	"priority_levels":              func(q config.Queue) bool { return q.Levels == 3 },
	"history":                      func(q config.Queue) bool { return q.History != nil },
	"steps":                        func(q config.Queue) bool { return q.Steps != nil },
	"retry.max_attempts":           func(q config.Queue) bool { return q.Retry.MaxAttempts == 12 },
	"retry.backoff":                func(q config.Queue) bool { return len(q.Retry.Backoff) == 10 },
	"unknown_kind_grace":           func(q config.Queue) bool { return q.UnknownKindGrace > 0 },
	"dead_letters.overflow":        func(q config.Queue) bool { return q.DeadLetters.Overflow == config.OverflowRing },
	"limits.max_schedules_per_key": func(q config.Queue) bool { return q.Limits.MaxSchedulesPerKey > 0 },
	"limits.max_bytes":             func(q config.Queue) bool { return q.Limits.MaxBytes > 0 },
	"storage.size": func(q config.Queue) bool {
		s := q.Storage
		return min(s.JournalBytes, s.DelayedBytes, s.DeadLetterBytes, s.HistoryBytes, s.StepBytes, s.ScheduleBytes) > 0
	},
}

var (
	yamlBlock   = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```")
	inlineYAML  = regexp.MustCompile("`(\\w+: [^`]+)`")
	yamlAnchors = regexp.MustCompile(`<<: |: &\w`)
)

// A reader starts from init's file, and adds an example to its queue. Examples are the queues in blocks of YAML, and
// the settings of a queue in the text.
func TestPageSettingsKeepTheProtectionsOfInit(t *testing.T) {
	starter := readText(t, "../../cmd/internal/command/starter.yaml")
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	var inBlocks, inText int
	for _, page := range append(pages, "../../README.md") {
		text := readText(t, page)
		for _, block := range yamlBlock.FindAllStringSubmatch(text, -1) {
			for _, settings := range queueExamples(block[1]) {
				inBlocks++
				if err := checkProtections(t, page, starter, settings); err != nil {
					t.Errorf("%s: %v", page, err)
				}
			}
		}
		for _, span := range inlineYAML.FindAllStringSubmatch(text, -1) {
			var settings map[string]any
			// Other text has this form too, and some settings need others.
			if yaml.Unmarshal([]byte(span[1]), &settings) == nil && checkProtections(t, page, starter, settings) == nil {
				inText++
			}
		}
		if yamlAnchors.MatchString(text) && !strings.Contains(page, "upgrading") {
			t.Errorf("%s shows an anchor: use defaults", page)
		}
	}
	if inBlocks < 30 || inText < 20 {
		t.Errorf("found only %d examples in blocks, and %d in the text", inBlocks, inText)
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// queueExamples returns the settings of the defaults and of each queue in a block of YAML.
func queueExamples(block string) (examples []map[string]any) {
	var file struct {
		Defaults map[string]any
		Queues   []any
	}
	_ = yaml.Unmarshal([]byte(block), &file) // TestPages validates the blocks that are configurations
	for _, q := range append(file.Queues, file.Defaults) {
		if settings, ok := q.(map[string]any); ok && len(settings) > 0 {
			examples = append(examples, settings)
		}
	}
	return examples
}

// checkProtections adds the settings to the queue of starter, and reports each protection that it loses although the
// settings do not name it. It returns an error if the result is not a valid file.
func checkProtections(t *testing.T, page, starter string, settings map[string]any) error {
	t.Helper()
	settings["name"] = "default"
	entry, err := yaml.Marshal(settings)
	if err != nil {
		return err
	}
	file := strings.Replace(starter, "  - default\n", "  - "+strings.ReplaceAll(string(entry), "\n", "\n    "), 1)
	cfg, _, err := config.Parse("fairlead.yaml", []byte(file), nil)
	if err != nil || file == starter {
		return fmt.Errorf("init's queue cannot take\n%s%w", entry, err)
	}
	q := cfg.Queues[0]
	for setting, isKept := range protections {
		runsInOrder := q.SingleActiveConsumer && strings.HasPrefix(setting, "fair_share")
		if !isKept(q) && !runsInOrder && !switchesOff(settings, setting) {
			t.Errorf("%s: the queue loses %s with\n%s", page, setting, entry)
		}
	}
	return nil
}

// switchesOff reports whether the settings give a value to the setting with this path, or switch off its section.
func switchesOff(settings map[string]any, path string) bool {
	key, inner, isNested := strings.Cut(path, ".")
	section, _ := settings[key].(map[string]any)
	switch {
	case settings["preset"] == "none" || settings[key] == false || section["enabled"] == false:
		return true
	case !isNested:
		return settings[key] != nil && settings[key] != true && section == nil
	}
	return section[inner] != nil || inner == "slow_start" && section["spare_slots"] == false || inner == "max_bytes" && section["overflow"] == "none"
}
