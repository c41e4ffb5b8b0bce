#include "core/telemetry/reporter.h"

#include <bit>

#include "core/control/periods.h"
#include "core/telemetry/notes.h"
#include "core/telemetry/series.h"
#include "core/telemetry/spans.h"
#include "core/telemetry/wire.h"

namespace troupe::telemetry {
namespace {

// A process that is killed loses its unreported data.
constexpr auto kRound = 1 * kj::SECONDS, kWhileRecording = 100 * kj::MILLISECONDS;

}  // namespace

Reporter::Reporter(Executor& loop, std::function<Head()> head, Prepare prepare, bool records)
    : loop_(loop),
      head_(std::move(head)),
      prepare_(std::move(prepare)),
      records_(records),
      round_(loop.timer().now()),
      record_until_(round_),
      running_(nullptr) {
  recording = records;
  running_ = run().eagerlyEvaluate(nullptr);
}

// Only one report is in flight, so a hanging head gets no more.
kj::Promise<void> Reporter::run() {
  return after_period(loop_.timer(), is_recording() ? kWhileRecording : kRound)
      .then([this] {
        kj::TimePoint now = loop_.timer().now();
        if (now >= next_period(round_, kRound)) {
          round_ = now;
          Sampler::next_round();
        }
        recording = records_ || now < record_until_;
        return send(false, false);
      })
      .then([this] { return run(); });
}

kj::Promise<void> Reporter::flush(bool last) {
  return send(true, last).exclusiveJoin(loop_.timer().afterDelay(kRound));
}

void Reporter::add_samples(Report& to, bool is_new_head) {
  static auto& reported = *new std::vector<Sample>;  // Like the series, it outlives a Runtime.
  std::vector<Sample> all = read_series();
  for (std::size_t i = 0; i < all.size(); ++i) {
    Sample update = all[i];
    if (i < reported.size()) {
      bool is_same =
          std::bit_cast<std::uint64_t>(update.value) == std::bit_cast<std::uint64_t>(reported[i].value) &&
          update.counts == reported[i].counts;
      if (is_same && !is_new_head) continue;
      if (update.kind != Kind::gauge) update.value -= reported[i].value;
      for (std::size_t n = 0; n < update.counts.size(); ++n) update.counts[n] -= reported[i].counts[n];
    }
    to.samples.push_back(std::move(update));
  }
  reported = std::move(all);
}

kj::Promise<void> Reporter::send(bool is_flush, bool last) {
  Head head = head_();
  KJ_IF_MAYBE (observed, head.observed) {
    bool is_new_head = std::exchange(reported_head_, head.number) != head.number;
    if (is_new_head) repeat_notes();
    Report report;
    report.last = last;
    prepare_(report, is_flush);
    add_samples(report, is_new_head);
    report.slices = take_slices();
    take_notes(report);
    if (report.empty()) return kj::READY_NOW;
    auto request = observed->castAs<wire::Observed>().observeRequest();
    write_report(request.initReport(), report);
    return request.send().then(
        [this, alive = std::weak_ptr<int>(alive_)](auto&& answer) {
          if (alive.expired()) return;
          record_until_ = loop_.timer().now() + answer.getRecordMs() * kj::MILLISECONDS;
          recording = records_ || answer.getRecordMs() > 0;
        },
        [](kj::Exception&&) {});
  }
  return kj::READY_NOW;
}

}  // namespace troupe::telemetry
