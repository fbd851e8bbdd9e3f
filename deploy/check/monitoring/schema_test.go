//go:build !unchanged_chart

package monitoring

import (
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog/plugins"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
)

// Grafana's own schema, of the dashboard and of the options of every kind of panel in it, has no complaint.
func TestDashboardFollowsTheSchema(t *testing.T) {
	plugins.RegisterDefaultPlugins()
	var d dashboard.Dashboard
	// It returns an empty list of problems, which is no nil error, when there are none.
	if err := d.UnmarshalJSONStrict(read(t, dashboardFile)); err != nil && err.Error() != "" {
		t.Fatal(err)
	}
	if err := d.Validate(); err != nil {
		t.Error(err)
	}
}
