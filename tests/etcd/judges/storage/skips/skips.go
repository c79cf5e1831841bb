// Package skips lists the tests of Kubernetes' storage that Quorate cannot pass, or that the suite skips itself.
package skips

const (
	rangeStream = "needs RangeStream, a call of etcd 3.7; Kubernetes falls back to Range, which other tests cover"
	prevKV      = "expects an error from a watch at the compacted revision, because etcd has lost prev_kv there; Quorate sends the event"
	cacheOnly   = "the suite runs it only with the watch cache of Kubernetes, and skips it with etcd too"
	resyncCases = "TestWatch/WatchResync/compact=0/"
	syncCases   = "TestWatchChanSync/RangeStream/"
)

// Reasons has the reason for each skipped test, by its full name.
var Reasons = map[string]string{
	"TestWatch/WatchFromZero": prevKV,

	resyncCases + "allowWatchBookmarks=false,_sendInitialEvents=true,_RV=beforeResync":                        cacheOnly,
	resyncCases + "allowWatchBookmarks=true,_sendInitialEvents=true,_RV=beforeResync":                         cacheOnly,
	resyncCases + "indexed_field_selector,_allowWatchBookmarks=true,_sendInitialEvents=true,_RV=beforeResync": cacheOnly,

	"TestGetListStreamMultiChunk":                                         rangeStream,
	"TestWatchChanSyncStreamCompactionError":                              rangeStream,
	"TestWatchChanSyncStreamMatchesPaginated":                             rangeStream,
	"TestWatchChanSyncStreamMetrics/success_records_a_listStream_request": rangeStream,

	syncCases + "None_of_the_current_objects_match_watchKey:_sync_with_empty_page":                            rangeStream,
	syncCases + "The_number_of_current_objects_is_less_than_defaultWatcherMaxLimit:_sync_with_one_page":       rangeStream,
	syncCases + "a_new_item_added_to_etcd_before_returning_a_second_page_is_not_returned:_sync_with_two_page": rangeStream,
}
