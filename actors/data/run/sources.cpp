#include "actors/data/run/sources.h"

#include <algorithm>
#include <numeric>

#include "actors/data/fingerprint/hash.h"
#include "actors/data/read/dataset_names.h"
#include "actors/data/run/outcome.h"
#include "actors/data/steps/open_piece.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"
#include "troupe/runtime.h"

namespace troupe::data {
namespace {

constexpr std::size_t kMaxOpenFiles = 64;
constexpr std::uint64_t kTablePieceBytes = 16 << 20;
// Decoding makes media files ten or more times larger.
constexpr std::uint64_t kGroupBytes = 1 << 20;
constexpr std::size_t kMaxGroupFiles = 64;

bool is_table(Format format) { return format == Format::parquet || format == Format::arrow; }

}  // namespace

bool has_tables(const Inputs& inputs, const detail::Settings& settings) {
  if (inputs.are_whole_files || settings.format != Format::by_name) return is_table(settings.format);
  auto is_named_table = [](const File& file) {
    return text::is_one_of(data_extension(file.path), {".parquet", ".arrow"});
  };
  return std::ranges::any_of(inputs.files, is_named_table);
}

std::uint64_t estimate_pieces(const Inputs& inputs) {
  std::uint64_t bytes = 0;
  for (const File& file : inputs.files) bytes += file.size;
  return inputs.are_whole_files
             ? std::max<std::uint64_t>(bytes / kGroupBytes, inputs.files.size() / kMaxGroupFiles)
             : std::max<std::uint64_t>(bytes / kTablePieceBytes, inputs.files.size());
}

Sources::Sources(const Inputs& inputs, detail::Settings settings,
                 std::function<Progress(const File&)> progress_of)
    : progress_of_(std::move(progress_of)), settings_(std::move(settings)) {
  std::vector<File> group;
  std::uint64_t group_bytes = 0;
  for (const File& file : inputs.files) {
    if (inputs.are_whole_files) {
      group.push_back(file);
      group_bytes += file.size;
      if (group_bytes < kGroupBytes && group.size() < kMaxGroupFiles && &file != &inputs.files.back())
        continue;
      add_group(std::exchange(group, {}));
      group_bytes = 0;
      continue;
    }
    try {
      Parts parts(file, settings_);
      parts.check_header();
      ++files_by_format_[parts.stored_format()];
      Input& input = inputs_.emplace_back(Input{file, parts.layout()});
      input.is_local = parts.is_local_table();
      if (parts.has_free_lines()) input.source = Piece::Source::lines;
      if (!is_table(parts.stored_format())) continue;
      input.source = Piece::Source::table;
      input.layout.format = parts.stored_format();
    } catch (const InvalidArgument& error) {
      skip_damaged(error);
    }
  }
  if (inputs_.empty()) throw_invalid("no input file can be read; the first error is: " + damaged_.at(0));
}

void Sources::add_group(std::vector<File> group) {
  File whole{group.front().path};
  whole.partition = Hash().add(group).end();  // This makes the cache notice a change of any file.
  for (const File& file : group) whole.size += file.size;
  files_by_format_[Format::media] += group.size();
  inputs_.push_back({std::move(whole), {}, Piece::Source::files, false, std::move(group)});
}

void Sources::skip_damaged(const InvalidArgument& error) {
  if (!settings_.skips_damaged_files) throw_failure(error.error());
  damaged_.push_back(error.error().message);
}

Sources::~Sources() {
  for (auto& reader : readers_) (void)reader.kill();
}

std::uint64_t Sources::bytes() const {
  return std::accumulate(inputs_.begin(), inputs_.end(), std::uint64_t{0},
                         [](std::uint64_t sum, const Input& input) { return sum + input.file.size; });
}

void Sources::ask(OpenFile& open_file) {
  std::size_t ahead =
      &open_file == &open_files_.front() ? Pace::kAheadInCurrentFile : Pace::kAheadInLaterFile;
  while (open_file.coming.size() < ahead)
    open_file.coming.push_back(
        open_file.reader.with(CallOptions().retries(kMaxRetries).recompute(kMaxRetries))
            .call<&Reader::read>(open_file.input->file, settings_, open_file.next_request++));
}

void Sources::read_ahead() {
  auto busy = static_cast<std::size_t>(std::ranges::count_if(open_files_, &OpenFile::has_reader));
  while (opened_ < inputs_.size() &&
         (open_files_.empty() || (busy < readers() && open_files_.size() < kMaxOpenFiles))) {
    OpenFile& open_file = open_files_.emplace_back();
    open_file.input = &inputs_[opened_++];
    // The pieces of a table have no fixed size, so they cannot be skipped by their number.
    if (open_file.input->source != Piece::Source::table)
      open_file.progress = progress_of_(open_file.input->file);
    open_file.next_request = open_file.progress.pieces;
    open_file.has_reader = open_file.input->source == Piece::Source::part && !open_file.progress.is_complete;
    if (!open_file.has_reader) continue;
    ++busy;
    if (idle_.empty()) {
      readers_.push_back(spawn<Reader>(ActorOptions().max_restarts(-1)));
      idle_.push_back(readers_.back());
    }
    open_file.reader = idle_.back();
    idle_.pop_back();
    ask(open_file);
  }
}

void Sources::end_first() {
  if (open_files_.front().has_reader) idle_.push_back(open_files_.front().reader);
  open_files_.pop_front();
}

void Sources::cut(const OpenFile& open_file, Next& next) const {
  next.piece.begin = next.number * kPart;
  next.piece.end = std::min<std::uint64_t>(next.piece.begin + kPart, next.file->size);
  if (open_file.input->source == Piece::Source::files) {
    next.piece.files = open_file.input->group;
    next.piece.end = next.file->size;
  }
  next.bytes = next.piece.end - next.piece.begin;
  next.ends_file = next.piece.end == next.file->size;
}

// A table that is not a local file is one piece without a range.
void Sources::cut_table(OpenFile& open_file, Next& next) {
  try {
    if (open_file.input->is_local && next.number == 0)
      PythonWorker::shared()
          .exchange("list_units", table_request(*next.file, open_file.input->layout.format))
          .fields.at("sizes")
          .get_to(open_file.unit_bytes);
  } catch (const InvalidArgument& error) {
    skip_damaged(error);
    next.is_damaged = true;
    next.piece.source = Piece::Source::part;
    next.piece.part.layout.format = Format::json_lines;
  }
  next.piece.begin = open_file.next_unit;
  while (open_file.next_unit < open_file.unit_bytes.size() && next.piece.bytes < kTablePieceBytes)
    next.piece.bytes += static_cast<double>(open_file.unit_bytes[open_file.next_unit++]);
  next.piece.end = open_file.next_unit;
  next.ends_file = open_file.next_unit == open_file.unit_bytes.size();
  std::uint64_t done =
      next.ends_file ? next.file->size : next.file->size / open_file.unit_bytes.size() * open_file.next_unit;
  next.bytes = done - std::exchange(open_file.progress.bytes, done);
}

void Sources::take(OpenFile& open_file, std::size_t max, Next& next) {
  bool has_waited = !open_file.coming.front().ready();
  StoredPart stored{{{}, open_file.input->layout, 0, true}};  // An empty last part ends a damaged file.
  const Part& part = stored.part;
  try {
    stored = outcome_of(open_file.coming.front(), [&] { return next.file->path; });
  } catch (const InvalidArgument& error) {
    skip_damaged(error);
    next.is_damaged = true;
  }
  open_file.coming.pop_front();
  pace_.took_part(has_waited, max);
  std::uint64_t done = part.is_last ? next.file->size : std::min(part.read, next.file->size);
  next.bytes = done - std::min(std::exchange(open_file.progress.bytes, done), done);
  next.ends_file = part.is_last;
  next.piece.part = part;
  next.piece.text = stored.text;
  if (!next.ends_file) ask(open_file);
}

std::optional<Sources::Next> Sources::next(std::size_t max) {
  read_ahead();
  if (open_files_.empty()) return std::nullopt;
  OpenFile& open_file = open_files_.front();
  Next next{&open_file.input->file, &open_file.input->group, open_file.next_piece++};
  next.piece = {
      .source = open_file.input->source, .files = {*next.file}, .part = {{}, open_file.input->layout}};
  next.piece.id = std::hash<std::string>()(Hash().add(next.file->path).add(next.number).end());
  next.is_done = next.number < open_file.progress.pieces;
  if (next.is_done)
    next.ends_file = open_file.progress.is_complete && open_file.next_piece == open_file.progress.pieces;
  else if (open_file.has_reader)
    take(open_file, max, next);
  else if (open_file.input->source == Piece::Source::table)
    cut_table(open_file, next);
  else
    cut(open_file, next);
  if (next.ends_file) end_first();
  return next;
}

}  // namespace troupe::data
