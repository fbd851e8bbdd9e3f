package names

import _ "github.com/fairlead/fairlead/internal/testkit/seeded"
