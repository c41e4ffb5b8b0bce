// The part of data_probe that uses the C++ API of <troupe/records.h>.
#pragma once

// Runs `data_probe api MODE PATH…`, which prints JSON Lines:
//
//   steps PATH              map, filter and flat_map; the last line is the report
//   batches PATH MARKER     map_batches; the first actor that sees the id 500 creates MARKER and kills itself
//   rows PATH TOKENIZER     prepares and pins "probe", and prints a shuffled training batch
//   pool PATH               feeds a pool that holds all CPUs from a pipeline of texts
//
// It starts the runtime, and throws if the pipeline fails.
void probe_records_api(int argc, char** argv);
