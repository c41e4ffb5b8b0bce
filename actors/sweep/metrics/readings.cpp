#include "actors/sweep/metrics/readings.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "actors/support/named_values.h"
#include "actors/support/nonfinite_json.h"
#include "core/text/strings.h"

namespace troupe::sweep {
namespace {

using OrderedJson = nlohmann::ordered_json;

constexpr std::size_t kMaxReadings = 2048, kMaxShape = 200;
constexpr int kMaxJsonDepth = 16;

bool is_digit(char letter) { return letter >= '0' && letter <= '9'; }
bool is_identifier(char letter) {
  return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '_';
}
bool is_word(char letter) {
  return is_identifier(letter) || letter == '-' || letter == '.' || letter == '/' || letter == '@';
}
bool is_quote(char letter) { return letter == '\'' || letter == '"'; }

std::string_view skip_spaces(std::string_view text) {
  return text.substr(std::min(text.find_first_not_of(" \t"), text.size()));
}

// Removes the separators of "1,234,567.8". Returns false for other commas between digits, as in "0,25".
bool remove_thousands_separators(std::string& number) {
  std::size_t first = number.starts_with('-') ? 1 : 0;
  std::size_t end = std::min(number.find_first_not_of("0123456789", first), number.size());
  bool may_group = end > first && end - first <= 3 && number[first] != '0';
  while (end + 1 < number.size() && number[end] == ',' && is_digit(number[end + 1])) {
    std::size_t next = std::min(number.find_first_not_of("0123456789", end + 1), number.size());
    if (!may_group || next - end != 4) return false;
    number.erase(end, 1);
    end = next - 1;
  }
  return true;
}

// Returns 0 for a name that is not a counter. A swept parameter is never one.
int counter_priority(const Plan& plan, std::string_view name) {
  std::string word = text::lowercase(name);
  if (name == plan.metric.name) return 0;
  if (!plan.step_key.empty()) return word == text::lowercase(plan.step_key) ? 1 : 0;
  int priority = word == "epoch" ? 2 : text::is_one_of(word, {"step", "_step", "iteration", "iter"}) ? 1 : 0;
  return priority > 0 && plan.space.has(name) ? 0 : priority;
}

void offer_counter(Readings& to, const Counter& counter) {
  if (!(counter.value >= 0 && counter.value < 1e15)) return;
  auto strength = [](const Counter& one) { return std::pair(one.is_step, one.priority); };
  if (!to.counter || strength(counter) >= strength(*to.counter)) to.counter = counter;
}

void add_other(const Plan& plan, Readings& to, const std::string& name, double value) {
  if (to.metrics.size() < kMaxReadings || plan.is_objective(name)) set_metric(to.metrics, name, value);
}

void add_metric(const Plan& plan, Readings& to, Source source, double value) {
  if (source < to.source) return;
  to.source = source;
  set_metric(to.metrics, plan.metric.name, value);
}

// A name with a value in a line of text.
struct Field {
  std::string qualifier;  // The word before the name, in lowercase.
  std::string_view name;
  char separator = ' ';
  bool is_quoted = false;
  bool is_about_training = false;  // "train" precedes it, with no "val" or "test" in between.
  bool is_about_batch = false;     // A position such as [10/50] precedes it.
  std::string_view phase;          // The last word such as "train" or "val" before it, in lowercase.
  std::string_view words_before;
  std::string_view value;  // The rest of the line.
};

// These words make a value something else than the metric, as in "best loss" or "std loss".
bool is_other_statistic(std::string_view qualifier) {
  return text::is_one_of(
      qualifier, {"best", "target", "previous", "last", "min", "max", "lowest", "highest", "baseline", "std",
                  "stdev", "stddev", "stderr", "sd", "sem", "var", "variance", "deviation"});
}

bool is_phase(std::string_view word) {
  return text::is_one_of(
      word, {"train", "training", "val", "valid", "validation", "test", "testing", "eval", "dev"});
}

// "val loss: 0.1" is another metric than "loss: 0.1", but "average loss: 0.1" is the same.
Source match(const Field& field, const std::string& metric) {
  std::string name = text::lowercase(field.name);
  std::string wanted = text::lowercase(metric);
  Source plain = field.separator == ' ' ? Source::loose : Source::printed;
  if (field.qualifier + " " + name == wanted) return plain;
  if (is_other_statistic(field.qualifier)) return Source::none;
  if (std::string(field.phase) + " " + name == wanted) return plain;
  if (name != wanted) return Source::none;
  if (text::is_one_of(field.qualifier, {"val", "valid", "validation", "test", "eval"}))
    return field.separator == '=' ? Source::loose : Source::none;
  return field.is_about_training ? Source::training : plain;
}

// Notes an integer that may tell apart the values of one step, such as the number of a fold or a class.
void note_index(std::string_view name, double value, Readings& to) {
  std::string word = text::lowercase(name);
  std::string label = word + " " + show_number(value) + " ";
  if (text::is_one_of(word, {"fold", "seed", "split", "run", "repeat", "repetition"})) to.run += label;
  bool is_progress =
      word.ends_with("step") || word.ends_with("steps") ||
      text::is_one_of(word, {"round", "episode", "ep", "epoch", "epochs", "it", "iter", "iteration", "update",
                             "updates", "generation", "gen", "t", "time", "elapsed", "samples", "tokens"});
  if (is_progress && to.source == Source::none) to.shows_progress = true;
  if (!is_progress && to.source == Source::none && to.indexes.size() < kMaxShape) to.indexes += label;
}

// In "loss 3 times" the number is prose. In "accuracy 100%", "accuracy 1" and "loss 3 lr 0.1" it is a value.
bool looks_like_prose(const Field& field) {
  std::size_t end = field.value.find_first_not_of("0123456789");
  if (field.separator != ' ' || end == std::string_view::npos || field.value[end] != ' ') return false;
  std::string_view rest = skip_spaces(field.value.substr(end));
  if (rest.empty() || std::isalpha(static_cast<unsigned char>(rest[0])) == 0) return false;
  rest.remove_prefix(std::ranges::find_if_not(rest, is_word) - rest.begin());
  return !rest.starts_with(':') && !rest.starts_with('=') && !read_number(rest);
}

// Of several values in a line, the last one from the most trusted source counts.
void read_metric_field(const Plan& plan, const Field& field, Source source, double value, Readings& to) {
  // "epoch 1 loss 0.25" is certainly a report, unless it describes a single batch.
  if (source == Source::loose && field.separator == ' ' && (to.counter || field.is_about_batch))
    source = field.is_about_batch ? Source::training : Source::printed;
  bool is_prose = !to.counter && looks_like_prose(field);
  bool has_value = to.source != Source::none && !to.may_be_prose;
  if (is_prose && (has_value || source == Source::none)) return;
  if (!has_value && source != Source::none) to.source = Source::none;
  if (source == Source::none || source < to.source) {
    if (source != Source::echo) to.rivals.emplace_back(field.words_before, value);
    return;
  }
  if (has_value && to.source != Source::echo)
    to.rivals.emplace_back(to.shape, named_or(to.metrics, plan.metric.name, NAN));
  to.shape = field.words_before;
  to.may_be_prose = is_prose;
  add_metric(plan, to, source, value);
}

void read_field(const Plan& plan, const Field& field, bool lists_settings, Readings& to) {
  int priority = counter_priority(plan, field.name);
  bool is_bracketed = field.value.starts_with('[');  // "Epoch [1/3]"
  std::optional<double> position = read_number(field.value.substr(is_bracketed ? 1 : 0), true);
  if (!position) return;
  if (priority > 0) {
    bool is_step = (field.separator != ' ' && !is_bracketed) || !plan.step_key.empty();
    if (!lists_settings && (*position == std::floor(*position) || priority == 2 || !plan.step_key.empty()))
      offer_counter(to, {*position, is_step, priority});
    return;
  }
  std::optional<double> value = read_number(field.value);
  if (text::lowercase(field.name) == text::lowercase(plan.metric.name) ||
      match(field, plan.metric.name) != Source::none) {
    Source source = match(field, plan.metric.name);
    if (!value || to.rivals.size() >= kMaxReadings ||
        (source == Source::none && (lists_settings || is_other_statistic(field.qualifier))))
      return;
    return read_metric_field(plan, field, lists_settings ? Source::echo : source, *value, to);
  }
  for (const Metric& objective : plan.other_metrics) {
    if (value && match(field, objective.name) != Source::none && (to.counter || !looks_like_prose(field)))
      return add_other(plan, to, objective.name, *value);
  }
  bool has_point = field.value.substr(0, field.value.find(' ')).find(".0") != std::string_view::npos;
  if (*position == std::floor(*position) && !has_point && !lists_settings)
    note_index(field.name, *position, to);
  if (!value || field.separator == ' ' || lists_settings || plan.space.has(field.name) ||
      plan.is_objective(field.name))
    return;
  std::string name(field.name);
  if (field.separator == '=' || field.is_quoted) return add_other(plan, to, name, *value);
  if (is_phase(field.qualifier) || is_other_statistic(field.qualifier)) name = field.qualifier + " " + name;
  bool is_title_of_bar = field.value.substr(0, field.value.find(' ')).find("%|") != std::string_view::npos;
  bool is_end_of_metric = plan.metric.name.ends_with(" " + name);
  if (to.labeled.size() < kMaxReadings && !is_title_of_bar && !is_end_of_metric && !plan.is_objective(name))
    to.labeled.emplace_back(name, *value);
}

// Returns whether the text starts like "[ 10/50]".
bool starts_with_position(std::string_view text) {
  if (!text.starts_with('[')) return false;
  text = skip_spaces(text.substr(1));
  std::size_t end = text.find_first_not_of("0123456789");
  return end > 0 && end != std::string_view::npos && text[end] == '/';
}

// All numbers look alike in a line's shape, but names such as "top-5" and "fold2" do not.
std::string shape_of_word(std::string word) {
  if (word.starts_with("epoch") || word.starts_with("step") || word.starts_with("iter"))
    std::erase_if(word, is_digit);
  return !word.empty() && (is_digit(word[0]) || text::is_one_of(word, {"nan", "inf"})) ? "#" : word;
}

bool is_about_validation(std::string_view word) {
  return text::is_one_of(word.substr(0, word.find_first_of("_/-")),
                         {"val", "valid", "validation", "test", "testing", "eval", "dev"});
}

// Returns whether the name is more than two plain words, such as "valid_1's l2" or "mAP(B)".
bool is_unusual_name(const std::string& name) {
  return std::ranges::count(name, ' ') > 1 ||
         std::ranges::any_of(name, [](char letter) { return !is_word(letter) && letter != ' '; });
}

// Reads such a metric if `rest` starts with it. `field` describes what precedes it.
void read_unusual_name(const Plan& plan, std::string_view rest, Field field, bool lists_settings,
                       Readings& to) {
  field.name = plan.metric.name;
  if (!rest.starts_with(field.name)) return;
  rest.remove_prefix(field.name.size());
  rest = skip_spaces(rest.substr(!rest.empty() && is_quote(rest[0]) ? 1 : 0));
  if (!rest.starts_with('=') && !rest.starts_with(':')) return;
  field.separator = '=';  // Such a name also counts after "val".
  field.value = skip_spaces(rest.substr(1));
  if (is_about_validation(text::lowercase(field.name.substr(0, field.name.find(' ')))))
    field.is_about_training = false;
  read_field(plan, field, lists_settings, to);
}

void flatten(const Plan& plan, const OrderedJson& object, const std::string& prefix, int depth, Metrics& to) {
  for (const auto& [key, value] : object.items()) {
    std::string name = prefix + key;
    if (value.is_object() && depth < kMaxJsonDepth) flatten(plan, value, name + ".", depth + 1, to);
    if (value.is_number()) to.emplace_back(name, value.get<double>());
    if (value.is_boolean()) to.emplace_back(name, value.get<bool>() ? 1 : 0);
    std::optional<double> number = value.is_string() ? read_number(value.get<std::string>()) : std::nullopt;
    if (number && (!std::isfinite(*number) || plan.is_objective(name))) to.emplace_back(name, *number);
  }
}

std::string text_field(const OrderedJson& object, const char* key) {
  auto found = object.find(key);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
}

// Returns the short strings of an object, such as "split": "val", which tell kinds of lines apart.
std::string labels_of(const OrderedJson& object) {
  constexpr std::size_t kMaxLabel = 24;
  std::string labels;
  for (const auto& [key, value] : object.items()) {
    const auto* label = value.get_ptr<const std::string*>();
    if (label != nullptr && label->size() <= kMaxLabel && labels.size() < kMaxShape &&
        shape_of_word(*label) == *label && !read_number(*label))
      labels += *label + " ";
  }
  return labels;
}

// In a call of wandb.log(), a counter only tells a final evaluation or a resumed trial from a new start.
int logged_counter_priority(std::string_view name) {
  if (name == "_step") return kLoggedStepPriority;
  if (name.ends_with("global_step")) return 2;
  return name == "epoch" || name == "step" ? 1 : 0;
}

}  // namespace

void set_metric(Metrics& metrics, const std::string& name, double value) {
  if (double* known = find_named(metrics, name)) {
    *known = value;
  } else {
    metrics.emplace_back(name, value);
  }
}

std::optional<double> read_number(std::string_view text, bool is_counter) {
  constexpr std::size_t kMaxLength = 400;
  text = skip_spaces(text);
  for (std::string_view wrapper : {"tensor(", "np.float64(", "np.float32(", "np.float16(", "np.int64(",
                                   "array(", "Array(", "tf.Tensor(", "'", "\"", "+"})
    if (text.starts_with(wrapper)) text.remove_prefix(wrapper.size());
  std::string digits(text.substr(0, std::min(text.find_first_of(" \t"), kMaxLength)));
  if (!remove_thousands_separators(digits)) return {};
  double value = 0;
  auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (error == std::errc::invalid_argument) return {};
  std::string_view number(digits.data(), end);
  if (error == std::errc::result_out_of_range) {
    bool is_tiny = number.find('-', 1) != number.npos;
    value = std::copysign(is_tiny ? 0 : HUGE_VAL, number.starts_with('-') ? -1.0 : 1.0);
  }
  std::string_view rest = std::string_view(digits).substr(number.size());
  if (rest.size() > 1 && rest[0] == '/' && is_digit(rest[1])) {
    std::optional<double> total =
        is_counter || rest.find('/', 1) != rest.npos ? std::nullopt : read_number(rest.substr(1));
    return total && *total != 0 ? std::optional(value / *total)
           : is_counter         ? std::optional(value)
                                : std::nullopt;
  }
  bool ends_sentence = rest.starts_with('.') && (rest.size() == 1 || !is_word(rest[1]));
  bool is_time = rest.size() > 1 && rest[0] == ':' && is_digit(rest[1]);
  if (is_time || (!rest.empty() && is_word(rest[0]) && !ends_sentence)) return {};
  return value;
}

std::string without_escape_codes(std::string_view line) {
  std::string out;
  for (std::size_t at = 0; at < line.size(); ++at) {
    if (line[at] == '\x1b' && at + 1 < line.size() && line[at + 1] == '[') {
      at += 2;
      while (at < line.size() && (line[at] < '@' || line[at] > '~')) ++at;
    } else if (line[at] != '\b') {
      out += line[at];
    }
  }
  return out;
}

Readings read_text(const Plan& plan, std::string_view line) {
  Readings out;
  std::string previous;
  std::string words;
  bool is_about_training = false;
  bool lists_settings = false;
  bool is_about_batch = false;
  bool follows_epoch = false;
  std::string phase;
  int call_depth = 0;  // Text such as Config(loss=0.0) shows an object, not a result.
  bool has_unusual_name = is_unusual_name(plan.metric.name);
  for (std::size_t at = 0; at < line.size();) {
    if (has_unusual_name && call_depth == 0 && (at == 0 || !is_word(line[at - 1]))) {
      Field context;
      context.qualifier = previous;
      context.is_about_training = is_about_training;
      context.words_before = words;
      read_unusual_name(plan, line.substr(at), std::move(context), lists_settings, out);
    }
    if (!is_word(line[at])) {
      if (line[at] == '(' && (call_depth > 0 || (at > 0 && is_identifier(line[at - 1])))) ++call_depth;
      if (line[at] == ')' && call_depth > 0) --call_depth;
      if (!follows_epoch && starts_with_position(line.substr(at))) is_about_batch = true;
      if (line[at] != ' ') previous.clear();
      ++at;
      continue;
    }
    std::size_t begin = at;
    while (at < line.size() && is_word(line[at])) ++at;
    Field field;
    field.name = line.substr(begin, at - begin);
    bool is_flag = field.name.starts_with("--") && field.name.size() > 2 && is_identifier(field.name[2]);
    field.name.remove_prefix(std::min(field.name.find_first_not_of("-."), field.name.size()));
    field.qualifier = std::exchange(previous, text::lowercase(field.name));
    field.is_about_training = is_about_training;
    if (text::is_one_of(previous, {"train", "training"})) is_about_training = true;
    if (is_about_validation(previous)) is_about_training = false;
    field.is_about_batch = is_about_batch;
    follows_epoch = previous == "epoch";
    if (is_phase(previous)) phase = previous;
    field.phase = phase;
    // As in "loss=0.25 split=val".
    if (is_phase(previous) && out.source != Source::none && out.shape.size() < 2 * kMaxShape)
      out.shape += " " + phase;
    if (std::string word = shape_of_word(previous);
        words.size() < kMaxShape && (word != "#" || !words.ends_with('#')))
      words += word;
    field.words_before = words;
    field.is_quoted = at < line.size() && is_quote(line[at]);
    std::string_view rest = line.substr(field.is_quoted ? at + 1 : at);
    field.value = skip_spaces(rest);
    if (field.value.starts_with('=') || field.value.starts_with(':')) {
      field.separator = field.value[0];
      field.value = skip_spaces(field.value.substr(1));
    } else if (field.value.size() == rest.size()) {
      continue;
    }
    if (field.separator != ' ' &&
        text::is_one_of(previous, {"config", "configuration", "args", "arguments", "hyperparameters",
                                   "hparams", "settings", "options"}))
      lists_settings = true;
    if (call_depth == 0 && !field.name.empty() && !is_digit(field.name[0]))
      read_field(plan, field, lists_settings || is_flag, out);
  }
  if (out.source > Source::echo || out.counter)
    for (const auto& [name, value] : out.labeled) add_other(plan, out, name, value);
  // "Epoch 3" is a step in the line of the metric, and otherwise possibly a heading above many reports.
  if (out.source != Source::none && out.counter && out.counter->priority == 2) out.counter->is_step = true;
  return out;
}

std::string text_of_table_row(const Plan& plan, const std::string& line, std::string& section) {
  if (!line.starts_with('|') || !line.ends_with('|') || std::ranges::count(line, '|') != 3) return line;
  std::vector<std::string> cells = text::split(line.substr(1), '|');
  if (cells.size() < 2) return line;
  std::string name(text::trim(cells[0]));
  if (name.ends_with('/')) section = name;
  return section + (plan.is_objective(section + name) ? "" : " ") + name + ": " + cells[1];
}

std::optional<Readings> read_json(const Plan& plan, std::string_view line, Source source) {
  OrderedJson object = OrderedJson::parse(line, nullptr, false);
  if (object.is_discarded()) object = OrderedJson::parse(quote_nonfinite(line), nullptr, false);
  if (!object.is_object()) return {};
  Readings out;
  if (source == Source::logged) {
    out.origin = text_field(object, "_source");
    out.notice = text_field(object, "_notice");
    out.failure = text_field(object, "_failure");
    out.event_file = text_field(object, "_tensorboard");
    out.announces_logger = object.contains("_logger");
    if (object.contains("_returned")) source = Source::returned;
    if (object.contains("_rank")) source = Source::other_rank;
    if (std::string run = text_field(object, "_run"); !run.empty()) {
      source = Source::other_run;
      out.run = run;
    }
  }
  out.shape = out.origin.empty() ? labels_of(object) : out.origin;
  Metrics values;
  flatten(plan, object, "", 0, values);
  bool counts_calls = !out.origin.empty() && plan.step_key.empty();
  for (const auto& [name, value] : values) {
    int priority = counts_calls ? logged_counter_priority(name) : counter_priority(plan, name);
    if (priority > 0) offer_counter(out, {value, !counts_calls, priority});
    bool is_metric = priority == 0 || (counts_calls && name != "_step");
    bool is_parameter = out.origin.empty() && plan.space.has(name) && !plan.is_objective(name);
    if (name == plan.metric.name) {
      add_metric(plan, out, source, value);
    } else if (is_metric && !is_parameter && name != "_rank") {
      add_other(plan, out, name, value);
      if (value == std::floor(value)) note_index(name, value, out);
    }
  }
  // A hook writes all numbers alike, so a whole number is no sign of an index.
  if (!out.origin.empty()) out.indexes.clear();
  // {"metrics": {"loss": 0.25}} reports loss, unless several groups have that name or the group holds
  // settings.
  auto is_nested = [&](const auto& one) { return one.first.ends_with("." + plan.metric.name); };
  auto nested = std::find_if(values.begin(), values.end(), is_nested);
  if (out.source == Source::none && source == Source::printed && nested != values.end() &&
      std::count_if(values.begin(), values.end(), is_nested) == 1) {
    std::string group = nested->first.substr(0, nested->first.find('.'));
    if (!text::is_one_of(group, {"config", "args", "params", "parameters", "hparams", "best"}))
      add_metric(plan, out, group.starts_with("train") ? Source::training : Source::loose, nested->second);
  }
  return out;
}

}  // namespace troupe::sweep
