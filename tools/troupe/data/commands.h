// The subcommands of `troupe data`. Thread: main.
#pragma once

#include "actors/data/cache/pinned_datasets.h"
#include "tools/troupe/command.h"
#include "troupe/records.h"

namespace troupe::tools {

Run add_data_prepare(App& app);
Run add_data_export(App& app);

// Returns the name, id, path, size, rows and length of a dataset, followed by its metadata.
data::Record describe_dataset(const data::PinnedDataset& dataset);
// Returns input_ids, loss_mask, position_ids and the kept fields of a row, without the padding.
data::Record describe_row(const data::Prepared& dataset, std::uint64_t row, bool is_packed);
// Accepts an id as well as a name.
data::PinnedDataset find_dataset(const std::string& name);
// Makes SIGINT and SIGTERM stop a pipeline in order, and returns the exit status of `work`.
int run_interruptibly(const Run& work);

}  // namespace troupe::tools
