using System.Diagnostics;
using OpenTelemetry;
using OpenTelemetry.Exporter;

namespace RaftCluster.Node.Platform.Tracing;

/// <summary>
/// The OTLP exporter, which also reports the result of each batch to <see cref="ExportWatch"/>, so that it can log when
/// spans are lost.
/// </summary>
internal sealed class WatchedExporter(OtlpExporterOptions options, ExportWatch watch) : OtlpTraceExporter(options)
{
    public override ExportResult Export(in Batch<Activity> activityBatch)
    {
        var count = activityBatch.Count;
        var result = base.Export(activityBatch);
        watch.Exported(count, result == ExportResult.Success);
        return result;
    }
}

/// <summary>The exporter's queue, which also reports each queued span to <see cref="ExportWatch"/>.</summary>
internal sealed class WatchedQueue(
    WatchedExporter exporter,
    BatchExportProcessorOptions<Activity> options,
    ExportWatch watch
)
    : BatchActivityExportProcessor(
        exporter,
        options.MaxQueueSize,
        options.ScheduledDelayMilliseconds,
        options.ExporterTimeoutMilliseconds,
        options.MaxExportBatchSize
    )
{
    public override void OnEnd(Activity data)
    {
        // The base class queues only the spans that were sampled.
        if (data.Recorded)
        {
            watch.Queued();
        }

        base.OnEnd(data);
    }
}
