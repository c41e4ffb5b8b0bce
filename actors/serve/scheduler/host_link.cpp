// The part of Host that sends inference requests over the links of its replicas.
#include "actors/serve/engine/event_loop.h"
#include "actors/serve/protocol/packed_values.h"
#include "actors/serve/scheduler/host.h"
#include "actors/serve/scheduler/rows.h"

namespace troupe::serve {

// The head of the last frame is empty if the request has run alone. In a batch, it has the rows of the batch
// for the first request, and 0 for the others.
class Host::TensorReader final : public ResponseReader, public std::enable_shared_from_this<TensorReader> {
 public:
  TensorReader(Host& host, const Values& inputs, TensorStream stream, IsUnwanted is_unwanted,
               OnOutcome on_outcome)
      : host_(host),
        rows_(rows_of(inputs, host.signature()).value_or(1)),
        stream_(std::move(stream)),
        is_unwanted_(std::move(is_unwanted)),
        on_outcome_(std::move(on_outcome)) {
    if (host.samples_.is_due(Route::infer, Clock::now())) sample_ = inputs;
  }

  void start_attempt() override { started_ = Clock::now(); }

  std::optional<Outcome> read(const EnginePart& part) override try {
    std::optional<Outcome> outcome = link_outcome(part);
    if (part.status != 200) return outcome;
    outputs_ = unpack_values(part.data);
    output_bytes_ = part.data.size();
    if (!outcome) {
      if (!stream_.on_response) return Outcome{{}, 400, kDecoupledMessage};
      has_output_ = true;
      stream_.on_response(std::exchange(outputs_, {}));
      return std::nullopt;
    }
    if (std::string wrong = check_outputs(outputs_, host_.signature()); !wrong.empty())
      return Outcome{{}, 500, wrong};
    if (std::int64_t rows = part.head.empty() ? rows_ : std::stoll(part.head); rows > 0)
      host_.count_model_call({}, rows, Clock::now() - started_);
    if (sample_) host_.samples_.add({std::move(*sample_)});
    return outcome;
  } catch (const std::exception& failure) {
    return outcome_of(failure);
  }

  void finish(const Outcome& outcome) override {
    if (outcome.status != 200) return on_outcome_(outcome);
    run_by_size(output_bytes_,
                [this, self = shared_from_this()] { on_outcome_({std::move(outputs_), 200, ""}); });
  }
  bool has_output() const override { return has_output_; }
  bool is_unwanted() const override { return is_unwanted_ && is_unwanted_(); }
  bool is_congested() const override { return stream_.is_congested && stream_.is_congested(); }

 private:
  Host& host_;
  const std::int64_t rows_;
  const TensorStream stream_;
  const IsUnwanted is_unwanted_;
  const OnOutcome on_outcome_;
  std::optional<Values> sample_;
  Values outputs_;
  std::size_t output_bytes_ = 0;
  Clock::time_point started_;
  bool has_output_ = false;
};

void Host::predict_over_link(const Values& inputs, std::uint64_t priority, std::chrono::microseconds timeout,
                             IsUnwanted is_unwanted, OnOutcome on_outcome, TensorStream stream) {
  EngineRequest request{.path = "",
                        .body = pack_values(inputs),
                        .is_stream = stream.on_response != nullptr,
                        .head = "infer",
                        .priority = priority,
                        .timeout = timeout};
  dispatch(std::move(request), {},
           std::make_shared<TensorReader>(*this, inputs, std::move(stream), std::move(is_unwanted),
                                          std::move(on_outcome)));
}

}  // namespace troupe::serve
