package conformance

import (
	"k8s.io/apiserver/pkg/features"
	suite "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/component-base/featuregate"
)

// A testCase is one call of a function of Kubernetes' suite.
type testCase struct {
	test any
	// The boolean arguments, in order. The fixture provides all other arguments.
	booleans []bool
	// Distinguishes further cases of the same function.
	variant string
	// A feature of Kubernetes that is on by default, and off in this case.
	disabled featuregate.Feature
	prepare  func(*fixture)
}

// Properties of the etcd3 store that some tests ask for.
const (
	watchCache      = false
	consistentReads = true
	cacheSnapshots  = false
)

// The functions that are not called here are listed in verdict.ts, with the reasons.
var cases = []testCase{
	{test: suite.RunOptionalTestProgressNotify},
	{test: suite.RunSendInitialEventsBackwardCompatibility},
	{test: suite.RunTestClusterScopedWatch},
	{test: suite.RunTestCompactRevision},
	{test: suite.RunTestConditionalDelete},
	{test: suite.RunTestConsistentList, booleans: []bool{watchCache, consistentReads, cacheSnapshots}},
	{test: suite.RunTestConsistentList, booleans: []bool{watchCache, consistentReads, cacheSnapshots}, variant: "WithoutRangeStream", disabled: features.EtcdRangeStream},
	{test: suite.RunTestCreate},
	{test: suite.RunTestCreateWithKeyExist},
	{test: suite.RunTestCreateWithTTL},
	{test: suite.RunTestDelayedWatchDelivery},
	{test: suite.RunTestDeleteExpectedTransformOrDecodeError},
	{test: suite.RunTestDeleteExpectedTransformOrDecodeError, variant: "InTransformer", prepare: failInTransformer},
	{test: suite.RunTestDeleteTriggerWatch},
	{test: suite.RunTestDeleteWithConflict},
	{test: suite.RunTestDeleteWithConflictAndMissingExpectedTransformOrDecodeError},
	{test: suite.RunTestDeleteWithSuggestion},
	{test: suite.RunTestDeleteWithSuggestionAndConflict},
	{test: suite.RunTestDeleteWithSuggestionAndMissingExpectedTransformOrDecodeError},
	{test: suite.RunTestDeleteWithSuggestionOfDeletedObject},
	{test: suite.RunTestGet},
	{test: suite.RunTestGetListNonRecursive},
	{test: suite.RunTestGetListRecursivePrefix},
	{test: suite.RunTestGetListWithErrorAggregation, prepare: allowUnsafeDeletion},
	{test: suite.RunTestGetListWithoutErrorAggregation, disabled: features.AllowUnsafeMalformedObjectDeletion},
	{test: suite.RunTestGuaranteedUpdate},
	{test: suite.RunTestGuaranteedUpdateChecksStoredData},
	{test: suite.RunTestGuaranteedUpdateWithConflict},
	{test: suite.RunTestGuaranteedUpdateWithSuggestionAndConflict},
	{test: suite.RunTestGuaranteedUpdateWithTTL},
	{test: suite.RunTestKeySchema},
	{test: suite.RunTestList, booleans: []bool{watchCache}},
	{test: suite.RunTestList, booleans: []bool{watchCache}, variant: "WithoutRangeStream", disabled: features.EtcdRangeStream},
	{test: suite.RunTestListContinuation},
	{test: suite.RunTestListContinuationWithFilter},
	{test: suite.RunTestListInconsistentContinuation},
	{test: suite.RunTestListPaginationRareObject},
	{test: suite.RunTestListPaging},
	{test: suite.RunTestListResourceVersionMatch},
	{test: suite.RunTestNamespaceScopedList},
	{test: suite.RunTestNamespaceScopedWatch},
	{test: suite.RunTestPreconditionalDeleteWithOnlySuggestionPass},
	{test: suite.RunTestPreconditionalDeleteWithSuggestion},
	{test: suite.RunTestStats, booleans: []bool{false}},
	{test: suite.RunTestStats, booleans: []bool{true}, variant: "WithSizes", prepare: estimateSizes},
	{test: suite.RunTestTransformationFailure},
	{test: suite.RunTestUnconditionalDelete},
	{test: suite.RunTestValidateDeletionWithOnlySuggestionValid},
	{test: suite.RunTestValidateDeletionWithSuggestion},
	{test: suite.RunTestWatch},
	{test: suite.RunTestWatchContextCancel},
	{test: suite.RunTestWatchDeleteEventObjectHaveLatestRV},
	{test: suite.RunTestWatchDispatchBookmarkEvents, booleans: []bool{watchCache}},
	{test: suite.RunTestWatchError},
	{test: suite.RunTestWatchFromNonZero},
	{test: suite.RunTestWatchFromZero},
	{test: suite.RunTestWatchInitializationSignal},
	{test: suite.RunTestWatchWithUnsafeDelete},
	{test: suite.RunTestWatcherTimeout},
	{test: suite.RunWatchErrorIsBlockingFurtherEvents},
	{test: suite.RunWatchListMatchSingle},
	{test: suite.RunWatchListMatchSingle, variant: "WithoutRangeStream", disabled: features.EtcdRangeStream},
	{test: suite.RunWatchSemanticInitialEventsExtended},
	{test: suite.RunWatchSemanticInitialEventsExtended, variant: "WithoutRangeStream", disabled: features.EtcdRangeStream},
	{test: suite.RunWatchSemantics, prepare: awaitAllMembers},
	{test: suite.RunWatchSemantics, variant: "WithoutRangeStream", disabled: features.EtcdRangeStream, prepare: awaitAllMembers},
	{test: suite.RunWatchSemantics, variant: "WithSerialDecoding", disabled: features.ConcurrentWatchObjectDecode, prepare: awaitAllMembers},
}
