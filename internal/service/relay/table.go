package relay

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
)

// Table is the outbox that an agent relays.
type Table struct {
	DB     *sql.DB
	Schema string // "" leaves the choice to the search_path
}

// name returns the table's name as SQL.
func (t Table) name() string {
	if t.Schema == "" {
		return "outbox"
	}
	return `"` + strings.ReplaceAll(t.Schema, `"`, `""`) + `".outbox`
}

// findTables returns the search_path, some tables named outbox, and whether the role may use one of their schemas.
const findTables = `select current_setting('search_path'), coalesce(string_agg(name, ', '), ''), coalesce(bool_or(usable), false) from (
	select format('%I.outbox', nspname) as name, has_schema_privilege(n.oid, 'usage') as usable
	from pg_class c join pg_namespace n on n.oid = relnamespace
	where relname = 'outbox' and relkind in ('r', 'p', 'v') and relpersistence <> 't' order by 1 limit 5) as tables`

// diagnose adds the remedy to an error which says that the table or its schema is missing. It returns other errors unchanged.
// It advises a new table only if the database has none, because the app would not write to a second one.
func (t Table) diagnose(ctx context.Context, err error) error {
	const undefinedTable, undefinedSchema = "42P01", "3F000"
	if coded, ok := errors.AsType[sqlError](err); !ok || coded.SQLState() != undefinedTable && coded.SQLState() != undefinedSchema {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	var path, tables string
	var usable bool
	if t.DB.QueryRowContext(ctx, findTables).Scan(&path, &tables, &usable) != nil {
		return err
	}
	const create = `if outbox.url names the app's database, run the app's migrations, or the SQL from "fairlead outbox schema"`
	switch {
	case tables == "" && t.Schema == "":
		return fmt.Errorf("%w: the database has no table outbox: %s", err, create)
	case tables == "":
		return fmt.Errorf("%w: the database has no table outbox: %s in the schema %q", err, create, t.Schema)
	case t.Schema != "":
		return fmt.Errorf("%w: outbox.url selects the schema %q, but the database has %s: if the app writes there, give the URL that schema", err, t.Schema, tables)
	case !usable:
		return fmt.Errorf("%w: the database has %s, and the search_path is (%s): grant the relay's role USAGE on the table's schema", err, tables, path)
	}
	return fmt.Errorf("%w: the database has %s, outside the relay's search_path (%s): add schema=NAME to outbox.url", err, tables, path)
}

// readPolicies returns a row for each command that the relay needs: whether a policy for its role allows the command for some
// rows, and whether the policies certainly allow it for all.
const readPolicies = `select name, coalesce(bool_or(polpermissive), false),
		coalesce(bool_or(polpermissive and condition = 'true') and bool_and(polpermissive or condition = 'true'), false)
	from (values (1, 'r', 'SELECT'), (2, 'w', 'UPDATE'), (3, 'd', 'DELETE')) as commands (n, code, name) left join (
		select polcmd::text, polpermissive, pg_get_expr(polqual, polrelid) as condition from pg_policy
		where polrelid = $1::text::regclass and polqual is not null
			and exists (select from unnest(polroles) as role where case when role = 0 then true else pg_has_role(role, 'usage') end)
	) as policies on polcmd in (code, '*') group by n, name order by n`

// rowSecurity says what row-level security keeps from the relay. The zero value means nothing.
type rowSecurity struct {
	warning  string
	hidesAll bool
}

// checkPolicies describes the policies of a table whose row-level security applies to the relay. No query can show that a
// policy hides no row, so only one without a condition passes.
func (t Table) checkPolicies(ctx context.Context) (found rowSecurity, err error) {
	rows, err := t.DB.QueryContext(ctx, readPolicies, t.name())
	if err != nil {
		return found, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	var limited []string
	for rows.Next() {
		var command string
		var some, all bool
		if err := rows.Scan(&command, &some, &all); err != nil {
			return found, err
		}
		if !all {
			limited = append(limited, command)
		}
		found.hidesAll = found.hidesAll || !some && command != "DELETE"
	}
	if len(limited) > 0 {
		effect := "can hide rows from the relay, and those rows wait"
		if found.hidesAll {
			effect = "hides every row from the relay"
		} else if limited[0] == "DELETE" {
			effect = "can keep the relay from deleting rows"
		}
		found.warning = "row-level security " + effect + ": give its role a policy with USING (true) for " + strings.Join(limited, ", ") + ", or BYPASSRLS"
	}
	return found, rows.Err()
}
