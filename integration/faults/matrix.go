package main

// row describes one case of the fault matrix or the scale table: the fault or load, the promises that must hold, and
// the tests that check them.
type row struct {
	name     string   // the name that --only matches
	fault    string   // a description for the table
	promises string   // the names of the promises, which README.md defines
	kinds    []string // the kinds of fault that the event log must contain
	target   string   // a substring of at least one fault's target; "" matches any
	tests    []string // test names, from any of the integration suites
	// pkg is the package of the tests, if they are not in an integration suite. The table then counts scenarios instead
	// of faults.
	pkg string
}

// matrix lists every fault that Fairlead promises to survive, in the order of the table.
var matrix = []row{
	{"agent-killed", "kill -9 of an agent, at any step", "S1 S3-S6 S10 L1", []string{"kill -9"}, "agent",
		[]string{"TestAgentsAreKilledUnderLoad", "TestAKilledAgentsWorkIsRedelivered", "TestAKilledHolderIsFollowedWithinTheLease", "TestPermitsOfAKilledAgentComeBack", "TestWhatOperatorsSetHoldsForAllAgents", "TestAMessageThatKillsItsAgents"}, ""},
	{"agent-drained", "SIGTERM of an agent", "L1", []string{"terminated"}, "agent",
		[]string{"TestAStoppedHolderIsFollowedAtOnce", "TestAnIdleHolderIsFollowedAtOnce", "TestTheStandbyTakesOverAndBacksOffAgain"}, ""},
	{"leader-killed", "kill -9, SIGTERM and SIGSTOP of a queue's leader", "S3-S7 S11 S12", []string{"kill -9", "terminated", "stopped (signal)"}, "agent",
		[]string{"TestLeadersComeAndGo", "TestTheCapHoldsThroughKillsOfLeaders", "TestARateHoldsAcrossAKilledLeader", "TestOrderedKeysThroughKillsOfLeaders", "TestAFrozenLeader", "TestOrderOverFourAgentsAtEveryPullSize", "TestAReleasedAgentTakesOverALargeSnapshot"}, ""},
	{"old-copy", "an older copy of the server's folder is put back", "S5 S6", []string{"older copy"}, "",
		[]string{"TestAnOlderCopyOfNATS"}, ""},
	{"app-killed", "kill -9 of an app with 1000 in flight", "S5 S6", []string{"app crash", "kill -9"}, "",
		[]string{"TestASessionThatEndsGivesEverythingBack", "TestAKilledWorkGivesItsMessagesBack"}, ""},
	{"server-killed", "kill -9 of the server, for less and more than a lease", "S1 S3-S6 S10", []string{"kill -9"}, "nats-server",
		[]string{"TestTheServerIsKilledUnderTwoAgents", "TestTheServerDiesWhileMessagesDie", "TestSourcesSurviveACrashOfTheServer", "TestAKillInTheMiddleOfAGroup"}, ""},
	{"broker-away", "the broker is away for a minute", "S5 S6 L6, told", []string{"kill -9"}, "nats-server",
		[]string{"TestTheBrokerIsAwayForAMinute", "TestTheBrokerGoesAndComesBack"}, ""},
	{"agent-stopped", "SIGSTOP of an agent past its lease", "S1 S2 S10", []string{"stopped (signal)"}, "agent",
		[]string{"TestAPausedHolderIsFencedOff", "TestAPausedIdleHolderHandsOutNothing"}, ""},
	{"app-stopped", "SIGSTOP of an app", "S6", []string{"stopped (signal)"}, "app",
		[]string{"TestAStoppedAppsWorkMovesOn"}, ""},
	{"app-crash-loop", "an app in a crash loop; a message that kills its app", "L4 S7", []string{"app crash"}, "",
		[]string{"TestAnAppThatCrashesInALoopLosesTheLease", "TestTwoAppsThatCrashAreNotNobody", "TestAMessageThatKillsItsApp"}, ""},
	{"backoff", "the server restarts while messages back off", "S5 S6, attempts", []string{"kill -9"}, "nats-server",
		[]string{"TestAFailingMessageEndsInTheDeadLetters", "TestBackoffsSurviveTheServer", "TestDelayedMessagesComeOnceThroughCrashes"}, ""},
	{"busy", "all workers busy for minutes", "attempts", nil, "",
		[]string{"TestAllWorkersAreBusyForLong"}, ""},
	{"network", "cuts one and both ways, slow links, resets; a server that stands still", "S1-S3 S5 S6 S10 L5", []string{"network", "stopped (signal)"}, "",
		[]string{"TestAHolderThatIsCutOff", "TestASlowNetworkThatBreaks", "TestTheServerStandsStill"}, ""},
	{"clock", "the clock of an agent, of the server, jumps by a minute and by hours", "S1-S6 S10 L1 L5 L6", []string{"clock jump"}, "",
		[]string{"TestAgentsClocksJump", "TestTheServersClockJumps"}, ""},
	{"clock-drift", "clocks that jump, and run at different speeds (simulated)", "S1 S3 S4", nil, "",
		[]string{"TestStorm", "TestSpite", "TestTakeoverTimes"}, "./leases"},
	{"cluster", "3 nodes: each killed in turn, and every leader", "S1 S3-S6 S10 L1 L6", []string{"kill -9"}, "nats-server",
		[]string{"TestEachServerOfAClusterIsKilled", "TestAServerOfAClusterIsKilled"}, ""},
	{"cluster-dead", "3 nodes: one stays dead; the holder stops", "L1 S1 S3-S6 S10", []string{"kill -9", "terminated"}, "nats-server",
		[]string{"TestAStoppedHolderIsFollowedWhileAServerIsDead"}, ""},
	{"cluster-split", "3 nodes: one is cut off from the others, with each leader", "S1 S3-S6 S10 L1 L6", []string{"partition"}, "nats-server",
		[]string{"TestAServerOfAClusterIsCutOff"}, ""},
	{"deleted", "journals, bucket and streams deleted underneath", "S1 S4-S6, told", []string{"deleted"}, "",
		[]string{"TestTheJournalsAreDeletedUnderneath", "TestTheBucketIsDeleted", "TestTheStreamIsDeletedUnderneath", "TestTheDeadLetterStreamIsDeletedUnderneath"}, ""},
	{"store-full", "the server's store is full", "S5, told", []string{"store full"}, "",
		[]string{"TestTheStoreIsFull"}, ""},
	{"store-damaged", "a block of the server's store is lost, or has a flipped bit", "S5, told", []string{"damaged"}, "",
		[]string{"TestALostBlockIsReported", "TestADamagedRecordCostsOneJob", "TestADamagedCompressedBlockIsNamedAndRepaired", "TestADamagedDelayedJobHoldsUpNoOther", "TestADamagedJournalIsNamedAndRepaired", "TestJobsThatOnlyAnotherReplicaHasAreNotPurged"}, ""},
	{"never-settles", "an app that never settles", "S7 S8", nil, "",
		[]string{"TestAHangingHandlerEndsInTheDeadLetters", "TestLimitsOverAgents"}, ""},
	{"malformed", "malformed requests, silent connections", "S8", nil, "",
		[]string{"TestMalformedHTTP", "TestClientsThatBreakOff", "TestSlowClients", "TestThousandConnections"}, "./internal/apps/socket"},
	{"hostile-keys", "hostile keys", "S9", nil, "",
		[]string{"TestPublishHostileKeys", "TestHostileHeadersOfADeadMessage"}, "./internal/broker"},
	{"hostile-weights", "hostile weights", "told", nil, "",
		[]string{"TestPublishRefusals", "TestWeights"}, "./internal/apps/socket"},
	{"hostile-files", "hostile configuration files", "told, exit 78", nil, "",
		[]string{"TestHostileFiles", "TestSevenMistakesSevenPositions"}, "./config"},
	{"bombs", "compressed payloads that expand without end", "S8", nil, "",
		[]string{"TestAPullOfBombsHasBoundedMemory", "TestDamagedPayloadsAreRejectedAndNotDelivered"}, "./internal/apps/socket"},
	{"scale", "1,000,000 waiting, 10,000 tenants, 10,000 leases that end at once", "S6 S8 L2", []string{"backlog", "leases end"}, "",
		[]string{"TestAMillionWaiting", "TestADeepBacklogCostsNothingAtTheStart", "TestTenThousandTenants", "TestTenThousandLeasesEndAtOnce", "TestJobLookupsCostTheSameAmongAMillion"}, ""},
	{"slow-tenant", "one tenant's jobs are slow, or hang", "shares of worker time", nil, "",
		[]string{
			"TestTimeShareOfSlowJobs", "TestTimeShareAcrossAChangeOfLeader", "TestTimeShareWithOneHandler",
			"TestTimeShareOfATenantThatLeavesAfterEachJob", "TestTimeShareByWeight", "TestTimeShareOfMoreTenantsThanHandlers",
			"TestTimeShareOfJobsThatHang", "TestTimeShareKeepsALightTenantsWaitShort", "TestTimeShareDoesNotPunishUsingIdleWorkers",
		}, ""},
}

// soakRows lists the rows that run only with --soak. The first row is the default, and --only selects others.
var soakRows = []row{
	{"soak", "random faults over a mix of queues, on one server", "S1 S3-S6 S8 S10 L6", nil, "", []string{"TestSoak"}, ""},
	{"soak-cluster", "random faults over a mix of queues, on three servers", "S1 S3-S6 S8 S10 L6", nil, "", []string{"TestSoakOfACluster"}, ""},
}
