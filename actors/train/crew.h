// The ranks of a training, and who evaluates beside them: all that runs elsewhere.
//
// Owner: the run. Thread: its own. They end with it. Lost ranks are answers; what a model throws, and places
// that no cluster could have, are thrown.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/train/evaluator.h"
#include "actors/train/rank/rank.h"
#include "actors/train/refuge.h"
#include "troupe/gang.h"

namespace troupe::train {

class Crew {
 public:
  Crew(const detail::Recipe& recipe, const Settings& settings);
  ~Crew();
  Crew(const Crew&) = delete;
  Crew& operator=(const Crew&) = delete;

  struct State {
    std::uint64_t step = 0, samples = 0;
    double loss = 0;
    std::string problem;  // empty: all stand at that step
  };
  // Waits until the least have places, and lets them and whoever else is there agree on a state.
  State form(Formation formation);
  bool has_more();  // others have come since

  // All begin; all end, or fail together.
  void begin(const Orders& orders);
  std::vector<Report> end();
  // Who must go may. Unless it is saved, the state is kept here until they have formed again.
  void release(bool is_saved);

  // Evaluates the parameters as they are now, beside what follows.
  void evaluate();
  bool is_evaluating() const { return evaluation_.valid(); }
  // What has come of it, if it is there before the first rank has ended its stretch.
  std::optional<Numbers> evaluation();
  // On the first rank, which has nothing else to do. None: it is lost.
  std::optional<Numbers> evaluate_now();

  std::optional<std::vector<Parameter>> parameters();  // none: their rank is lost
  const std::vector<RankView>& views() const { return views_; }

 private:
  // One beyond the least: in a place that others may take back.
  struct Extra {
    Gang gang;
    Handle<Rank> rank;
    Future<std::uint64_t> prepared;  // ready: it may join
    bool has_joined = false;
  };
  static void prepare(Extra& extra);
  void add_extras();
  void wait_for_places() const;
  void prepare_least(State& out);
  void relieve_extras();
  template <class R>
  std::optional<R> answer_of(std::size_t rank, Future<R>& future, std::string& problem);

  Gang gang_;
  std::vector<Handle<Rank>> least_;
  std::vector<Extra> extras_;
  std::vector<Handle<Rank>> ranks_;  // that stand together
  Handle<Evaluator> evaluator_;
  Future<Numbers> evaluation_;
  std::vector<Future<Report>> running_;
  std::vector<RankView> views_;
  Refuge refuge_;
  bool has_resumed_ = false, has_relieved_ = false;
};

}  // namespace troupe::train
