#include "broker/options.h"

#include "base/config/config_rules.h"
#include "meta/names.h"

static struct clean_options clean_rules(const struct config *cfg)
{
    return (struct clean_options){
        .interval_ms = cfg->store.clean_interval_ms,
        .reserved_ms = cfg->store.clean_reserved_hours * 3600000,
        .used_percent = cfg->store.clean_used_percent,
        .force_percent = cfg->store.clean_force_percent,
        .full_percent = cfg->store.clean_full_percent,
        .may_force = cfg->store.clean_forcibly,
        .batch = cfg->store.clean_batch,
        .hours = (uint32_t)cfg->store.clean_hours,
        .forces_held = cfg->store.clean_waiting,
        .drops_not_uploaded = cfg->store.clean_unuploaded,
        .tier_reserved_ms = cfg->store.tier_reserved_hours * 3600000,
    };
}

static struct tier_options tier_options_of(const struct broker_options *options)
{
    const struct config *cfg = options->config;
    struct object_store_options objects = object_store_options_of(cfg);
    objects.home = cfg->store.root;
    return (struct tier_options){
        .objects = options->objects.open ? options->objects : objects,
        .cluster = cfg->broker.cluster,
        .broker_name = cfg->broker.name,
        .key_file = cfg->store.backup_key_file,
        .cache_bytes = cfg->store.tier_cache_bytes / cfg->broker.shards,
    };
}

struct store_options broker_store_options(const struct broker_options *options)
{
    const struct config *cfg = options->config;
    struct store_options o = {
        .root = cfg->store.root,
        .log_folder = cfg->store.log_folder,
        .log_file_bytes = cfg->store.log_file_bytes,
        .queue_file_entries = (cfg->store.queue_file_bytes + 19) / 20,
        .batch_file_entries = (cfg->store.batch_queue_file_bytes + 45) / 46,
        .sync_flush = cfg->store.flush_disk_type == SYNC_FLUSH,
        .sync_timeout_ms = cfg->store.sync_timeout_ms,
        .flush_interval_ms = cfg->store.flush_log_ms,
        .queue_flush_interval_ms = cfg->store.flush_queue_ms,
        /* admit_size() applies maxMessageSize */
        .max_message_bytes = CONFIG_MESSAGE_MAX_BYTES,
        /* shards share the page cache */
        .recent_percent = (cfg->store.memory_ratio + cfg->broker.shards - 1) / cfg->broker.shards,
        .scrub_bytes_per_second = cfg->store.scrub_bytes_per_second,
        .burst_cache_bytes = cfg->store.burst_cache_bytes,
        .read_only_folders = cfg->store.read_only_folders,
        .cold_read_divisor = cfg->store.cold_read_divisor,
        .journal_queues = cfg->store.journal_queues,
        .log_least = {cfg->store.flush_log_pages, cfg->store.flush_log_thorough_ms},
        .queue_least = {cfg->store.flush_queue_pages, cfg->store.flush_queue_thorough_ms},
        .index = cfg->store.index,
        .index_slots = cfg->store.index_slots,
        .index_entries = cfg->store.index_entries,
        .lmq = cfg->store.lmq && cfg->store.multi_dispatch,
        .lmq_max = cfg->store.lmq_quota ? cfg->store.lmq_max : INT32_MAX,
        .clean = clean_rules(cfg),
        .tier = tier_options_of(options),
        .compaction =
            {
                .on = cfg->store.compaction,
                .log_file_bytes = cfg->store.compaction_log_bytes,
                .entry_file_bytes = cfg->store.compaction_entry_bytes,
                .interval_ms = cfg->store.compaction_interval_ms,
                .map_bytes = cfg->store.compaction_map_bytes / cfg->store.compaction_threads,
            },
        .store_host = options->advertised,
        .mono_us = options->mono_us,
        .progress = options->recovery_progress,
        .progress_ctx = (void *)options->config->store.root,
        .replica_timeout_ms = cfg->store.slave_timeout_ms,
        .replication = cfg->store.role == ASYNC_MASTER ? STORE_ALONE : STORE_CLASSIC,
        .is_replica = cfg->store.role == SLAVE,
        .anchor_topic = MQTT_JOURNAL_TOPIC,
        .awaits_hold = true,
    };
    if (!o.store_host.port) o.store_host.port = options->listen.port;
    err_drop(delay_levels_parse(slice_text(cfg->store.delay_levels), &o.delay_levels),
             "broker_check_config() reports it");
    return o;
}
