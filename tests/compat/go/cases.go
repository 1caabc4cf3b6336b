package main

// testCase is a test of the client's behaviour. It panics if an expectation is not met.
type testCase func(*lab)

type namedCase struct {
	name string
	run  testCase
}

// allCases are the cases in the order in which they are listed.
func allCases() []namedCase {
	var all []namedCase
	for _, some := range [][]namedCase{
		producerCases(),
		partitionerCases(),
		consumerCases(),
		groupCases(),
		consumerProtocolCases(),
		commitCases(),
		topicCases(),
		configCases(),
		offsetCases(),
		groupAdminCases(),
		clusterCases(),
		versionCases(),
		transactionCases(),
		shareCases(),
	} {
		all = append(all, some...)
	}
	return all
}
