// The actor that holds the whole model and computes its share of each batch.
//
// Owner: the crew. It may restart: then it knows nothing, and takes over the state of the others, or of the
// last checkpoint. What the group throws is an answer, since others have failed; what the model throws is its
// failure.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/train/checkpoint/manifest.h"
#include "actors/train/rank/saver.h"
#include "actors/train/rank/snapshot.h"
#include "actors/train/rank/sums.h"
#include "troupe/actor.h"
#include "troupe/blob.h"
#include "troupe/train.h"

namespace troupe::train {

struct Formation {
  std::uint32_t ranks = 1;
  bool goes_back = false;      // to the last checkpoint: what the ranks have is bad
  std::uint64_t position = 0;  // samples before it were used already
};

struct Formed {
  std::uint64_t step = 0;  // that all ranks stand at
  std::string problem;     // empty: they stand together
  double loss = 0;         // of that step
};

struct Orders {
  std::uint64_t until = 0, steps = 0;  // the step after which it returns; that of the end
  std::int64_t most_ms = 0;            // or earlier, all together
  bool saves = false;                  // a checkpoint of where it begins
  bool waits_for_saved = false;        // returns when that is written
};

struct Report {
  std::uint64_t step = 0;
  double loss = 0, busy = 0;           // for each sample of the last step; seconds of computing
  std::uint64_t samples = 0;           // that it has computed in them
  std::int64_t held_up_ms = 0;         // by a checkpoint
  std::optional<WrittenPart> written;  // since the last report
  bool is_sound = true;                // its last batch had a loss
  bool must_leave = false;             // its place is needed by others
  bool is_bad = false;                 // the loss: it is to go back, and on from that position
  std::uint64_t position = 0;
  std::string problem;  // empty: all went well
};

// A whole state outside of the ranks.
struct Handover {
  std::uint64_t step = 0, position = 0;  // step 0: there is none
  double loss = 0;
  Snapshot tensors;
};

class Rank {
 public:
  Rank(const detail::Recipe& recipe, const Settings& settings);
  ~Rank();

  // Makes the model, unless there is one.
  std::uint64_t prepare();  // its samples
  RankView view() const;
  Formed join(const Group& group, const Formation& formation);
  Report train(const Orders& orders);
  Snapshot parameters() const;  // BegunAnew
  Numbers evaluate();           // the same
  // Begins with the folder's newest checkpoint. Failure: they are of another model, or none can be read.
  bool resume();
  Handover hand_over() const;
  bool take_over(const Handover& given);  // false: it is as far itself
  // It may go, if it must, until it is given more to do.
  void release();

 private:
  struct Leaving {  // whoever asks may outlive this actor
    std::atomic<bool> is_asked{false}, is_needed{false};
  };
  void forget();
  void agree();
  bool load_checkpoint();
  void expect_state() const;
  Model& current_model();
  void expect_own(const Manifest& manifest) const;
  void load(const Manifest& manifest, Blobs& blobs);
  void step(const Orders& orders);
  bool step_at_first(double rate);
  void pass_over();
  void vote();
  double compute(Sums::Part part, const std::vector<Tensor>& sums);

  detail::Recipe recipe_;
  Settings settings_;
  std::unique_ptr<Model> model_;
  std::unique_ptr<State> state_;
  std::unique_ptr<Saver> saver_;
  Group group_;  // of nobody, for one rank
  std::uint32_t rank_ = 0, ranks_ = 1;
  std::unique_ptr<Sums> sums_;
  bool is_whole_ = true;  // knows all that a step needs; with Averaging::server only the first does
  bool wants_to_stop_ = false, all_stop_ = false, model_has_thrown_ = false;
  int passed_over_ = 0;                // batches, one after the other
  std::optional<std::uint64_t> told_;  // the digest of the parameters that the model knows of
  double usual_loss_ = 0;              // 0: not known yet
  std::chrono::nanoseconds busy_{0};
  std::uint64_t samples_ = 0;  // computed meanwhile
  std::shared_ptr<Leaving> leaving_ = std::make_shared<Leaving>();
};

}  // namespace troupe::train

template <>
inline constexpr auto troupe::actor<troupe::train::Rank> =
    troupe::describe<troupe::train::Rank>("troupe::train::Rank")
        .constructor<troupe::train::detail::Recipe, troupe::train::Settings>()
        .methods<&troupe::train::Rank::prepare, &troupe::train::Rank::view, &troupe::train::Rank::join,
                 &troupe::train::Rank::train, &troupe::train::Rank::parameters, &troupe::train::Rank::release,
                 &troupe::train::Rank::evaluate, &troupe::train::Rank::resume,
                 &troupe::train::Rank::hand_over, &troupe::train::Rank::take_over>();
