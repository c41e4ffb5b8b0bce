#include "gcs/head/record_codec.h"

#include <gtest/gtest.h>

#include "tests/unit/gcs/control_store/script.h"

namespace troupe::gcs {
namespace {

const ActorId kActor = parse_actor_id("1.1");

Tables stored(const Batch& batch) {
  Tables tables;
  for (const Write& write : batch) {
    if (write.value) tables[static_cast<std::size_t>(write.table)].push_back({write.key, *write.value});
  }
  return tables;
}

// As the next head reads it.
StoredActor reread(const ControlStore& core) {
  Batch repairs;
  Snapshot snapshot = decode(stored(encode_all(core)), repairs);
  EXPECT_TRUE(repairs.empty());
  return snapshot.actors.at(0);
}

constexpr const char* kFailedTwice = R"(
> join n1 cpu=4
> open_job j
> at 1700000000000
> spawn 1: 1.1 light cpu=1 restarts=2 within=60000 name=x
> alive 1 1.1#1 2
> failed 1 1.1#1
> at 1700000001000
> alive 1 1.1#2 2
> failed 1 1.1#2
)";

TEST(RecordCodec, TheHistoryOfFailuresIsReadAsItWasWritten) {
  ControlStore core;
  script::run(core, kFailedTwice);
  const RestartHistory& history = core.actor(kActor)->history;
  EXPECT_EQ(history.recent, (std::vector<Time>{1'700'000'000'000, 1'700'000'001'000}));
  EXPECT_EQ(history.strikes, 2u);
  EXPECT_EQ(history.suspect_failures, 2u);
  EXPECT_EQ(reread(core).history, history);
}

TEST(RecordCodec, TheHistoryTakesFewBytes) {
  ControlStore never_failed, failed_twice, failed_often;
  script::run(never_failed, "> join n1 cpu=4\n> open_job j\n> spawn 1: 1.1 light restarts=5\n");
  EXPECT_EQ(reread(never_failed).history, RestartHistory());
  std::string often = "> join n1 cpu=4\n> open_job j\n> spawn 1: 1.1 light restarts=1000 within=100000000\n";
  Time now = 1'700'000'000'000;
  for (int i = 1; i <= 300; ++i) {
    now += 31'000;  // past any back-off
    std::string incarnation = "1.1#" + std::to_string(i);
    often += "> at " + std::to_string(now) + "\n> tick\n> alive 1 " + incarnation + " 2\n> failed 1 " +
             incarnation + "\n";
  }
  script::run(failed_often, often);
  ASSERT_EQ(failed_often.actor(kActor)->history.recent.size(), 300u);
  EXPECT_EQ(reread(failed_often).history.recent.back(), now);
  auto size = [](const ControlStore& core) {
    return encode(core, Table::actors, kActor.value).value->size();
  };
  script::run(failed_twice, kFailedTwice);
  EXPECT_LT(size(failed_twice), 200u);
  EXPECT_LT(size(failed_often), 1'000u);
}

TEST(RecordCodec, TheHistoryGoesWithTheActorsLife) {
  ControlStore core;
  script::run(core, kFailedTwice);
  script::run(core, "> at 1700000001000\n> kill 1.1\n");
  ASSERT_EQ(core.actor(kActor)->phase, ActorPhase::dead);
  EXPECT_EQ(reread(core).history, RestartHistory());
}

// An actor's record as it was written before there were histories.
TEST(RecordCodec, AnEarlierRecordIsRead) {
  const std::string hex =
      "10245005040101110201010101030101510c02030000514803040000090101000011091211090251040204014310020360ea11"
      "0d12110d1700010178510401010310271101220763707501050001110d0a110d32110d0600011f7468726577";
  std::string bytes;
  for (std::size_t i = 0; i < hex.size(); i += 2)
    bytes.push_back(static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16)));
  Batch repairs;
  Snapshot snapshot = decode(stored({{StoreTable::actors, std::to_string(kActor.value), bytes}}), repairs);
  EXPECT_TRUE(repairs.empty());
  ASSERT_EQ(snapshot.actors.size(), 1u);
  const StoredActor& actor = snapshot.actors[0];
  EXPECT_EQ(actor.spec->name, "x");
  EXPECT_EQ(actor.spec->restart_window, 60'000);
  EXPECT_EQ(actor.incarnation, 2u);
  EXPECT_EQ(actor.restarts, 1u);
  EXPECT_EQ(actor.history, RestartHistory());
}

// The head would write it under its number, and never find the other again.
TEST(RecordCodec, AKeyThatIsNoNumberAsItIsWrittenIsUnreadable) {
  ControlStore core;
  script::run(core, kFailedTwice);
  Tables tables = stored(encode_all(core));
  Entry& entry = tables[static_cast<std::size_t>(StoreTable::actors)].at(0);
  entry.key = "0" + entry.key;
  Batch repairs;
  EXPECT_TRUE(decode(tables, repairs).actors.empty());
  ASSERT_EQ(repairs.size(), 2u);
  EXPECT_EQ(repairs[0].key, "actors/" + entry.key);
  EXPECT_EQ(repairs[1].key, entry.key);
}

}  // namespace
}  // namespace troupe::gcs
