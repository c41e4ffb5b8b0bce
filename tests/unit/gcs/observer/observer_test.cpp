#include "gcs/observer/observer.h"

#include <gmock/gmock.h>
#include <unistd.h>

namespace troupe::gcs {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(Observer, ManyEventsDoNotHideAFailure) {
  EventLog log;
  log.add({1000, "actor", "the first", "has failed", true});
  for (int second = 0; second < 60; ++second, log.end_second())
    for (int i = 0; i < 1000; ++i)
      if (log.admit(0, false)) log.add({2000, "actor", "another", "has ended"});
  EXPECT_THAT(log.find({.limit = 1}), HasSubstr("\"others\":899"));
  EXPECT_EQ(log.lines().size(), EventLog::kKept + 1);
  EXPECT_THAT(log.find({.words = "FIRST", .state = "failed"}), HasSubstr("\"total\":1,"));
  EXPECT_THAT(log.find({.state = "failed", .since = 2}), HasSubstr("\"total\":0,"));
}

TEST(Observer, Format1EventsAreReadAndTornEventsAreSkipped) {
  std::string line =
      R"({"causes":["why"],"command":"c","failed":true,"format":1,"job":3,"kind":"job","node":"","others":0,"time":5,"user":"u","what":"has failed","who":"job 3"})";
  EventLog log;
  log.restore(line);
  log.restore(line.substr(0, 40));
  EXPECT_THAT(log.lines(), testing::ElementsAre(line));
}

TEST(Observer, TheStatusStoreReportsChangesAndEvictsFinishedEntries) {
  StatusStore statuses(10, 700);
  statuses.put({"b", "lasts", "1", true}, 1);
  statuses.put({"b", "goes", "2"}, 1);
  statuses.put({"b", "broken", "{"}, 1);
  EXPECT_EQ(statuses.read("b", 11), R"({"version":12,"whole":false,"notes":[["goes",true,2]]})");
  statuses.forget(1);
  EXPECT_EQ(statuses.read("b", 12), R"({"version":14,"whole":true,"notes":[["lasts",false,1]]})");
  for (const char* key : {"w", "x", "y", "z"}) statuses.put({"b", key, "0"}, 2);
  EXPECT_THAT(statuses.read("b", 0), HasSubstr(R"([["w",true,0],["x",true,0],["y",true,0]])"));
}

TEST(Observer, TheStatusStoreDropsInvalidEntries) {
  StatusStore statuses(10);
  statuses.put({"b", "deep", std::string(100'000, '[') + std::string(100'000, ']')}, 1);
  statuses.put({"b", "marked", "\xEF\xBB\xBF{}"}, 1);
  statuses.put({"b", "cut", std::string("{}\0]", 4)}, 1);
  std::string brackets = R"("\")" + std::string(1000, '[') + '"';
  statuses.put({"b", "text", brackets}, 1);
  EXPECT_THAT(statuses.read("b", 0), HasSubstr(R"("notes":[["text",true,)" + brackets + "]]}"));
}

TEST(Observer, TheTimelineKeepsTheNewestEntries) {
  Timeline timeline;
  timeline.add(1, "old", std::vector<telemetry::Slice>(Timeline::kKept));
  timeline.add(2, "new", {{"one"}});
  EXPECT_THAT(timeline.read(1, 0), HasSubstr(R"("parts":[],"next":2,"end":2,"dropped":true)"));
  EXPECT_THAT(timeline.read(2, 0), HasSubstr("\"one\""));
}

TEST(Observer, ASlowStoreRaisesAnAlertUntilItRecovers) {
  ControlStore core;
  std::string file = testing::TempDir() + "events" + std::to_string(::getpid());
  Observer observer(core, file, 0);
  std::remove(file.c_str());
  auto raised = HasSubstr("troupe_alarms{cause=\"slow_store\"} 1");
  for (Time now : {1000, 2000, 3000}) {
    EXPECT_THAT(observer.metrics(now, true), Not(raised));
    observer.store_took(700, now);
  }
  EXPECT_THAT(observer.metrics(3000, true), raised);
  EXPECT_THAT(observer.metrics(70'000, true), Not(raised));
}

}  // namespace
}  // namespace troupe::gcs
