using System.Runtime.InteropServices;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Suite;

/// <summary>
/// Runs the suite part by part. It evaluates and saves the results after each row, so that a later failure does not
/// lose them.
/// </summary>
/// <param name="options">What is measured.</param>
internal sealed class SuiteRun(SuiteOptions options)
{
    private readonly DateTimeOffset _at = DateTimeOffset.UtcNow;
    private readonly string? _etcdVersion = options.EtcdProgram is { } etcd ? EtcdServers.VersionOf(etcd) : null;
    private readonly SuiteReport? _earlier = options.Against is { } path ? SuiteReport.Read(path) : null;

    /// <summary>Measures and reports.</summary>
    /// <returns>
    /// The process's exit code: 0; or 1 when there were errors, or a row is worse than in the earlier run.
    /// </returns>
    public async Task<int> MeasureAsync(CancellationToken stop)
    {
        var context = new SuiteContext(options, Write);
        try
        {
            await PartAsync<RoundRow>(rows => new LoadPart(context, rows).RunAsync(stop));
            await PartAsync<StoredRow>(rows => new StoredPart(context, rows).RunAsync(stop));
            await PartAsync<GapRow>(rows => new GapPart(context, rows).RunAsync(stop));
            await PartAsync<StartRow>(rows => new StartPart(context, rows).RunAsync(stop));
        }
        finally
        {
            if (Directory.Exists(options.Folder))
            {
                Directory.Delete(options.Folder, recursive: true);
            }
        }

        var (report, changes) = Report(context);
        Console.WriteLine(SuiteMarkdown.Of(report, context.Judgements(), changes));
        return context.Samples.Exists(sample => sample.Errors > 0) || changes?.Any(change => change.IsWorse) == true
            ? 1
            : 0;
    }

    private Task PartAsync<T>(Func<IReadOnlyList<T>, Task> run)
        where T : SuiteRow => options.Rows.OfType<T>().ToList() is { Count: > 0 } rows ? run(rows) : Task.CompletedTask;

    private (SuiteReport Report, IReadOnlyList<Change>? Changes) Report(SuiteContext context)
    {
        var report = new SuiteReport(
            _at,
            Environment.ProcessorCount,
            RuntimeInformation.OSDescription,
            options.Duration.TotalSeconds,
            options.Stored,
            [.. context.Judgements().Select(RowReport.Of)],
            context.Samples,
            context.Ceilings,
            context.Probes
        )
        {
            IsPackaged = !RaftServers.IsAssembly(options.Program),
            EtcdVersion = _etcdVersion,
        };
        return (report, _earlier is null ? null : Change.Between(_earlier, report));
    }

    private void Write(SuiteContext context)
    {
        if (options.Output is not { } folder)
        {
            return;
        }

        Directory.CreateDirectory(folder);
        var (report, changes) = Report(context);
        var judgements = context.Judgements();
        report.Write(Path.Combine(folder, "suite.json"));
        File.WriteAllText(Path.Combine(folder, "suite.md"), SuiteMarkdown.Of(report, judgements, changes));
        SuiteCharts.Ratios(judgements).Save(Path.Combine(folder, "ratios.svg"));
        if (judgements.Any(judgement => judgement.Row is LoadRow))
        {
            SuiteCharts.Throughput(judgements).Save(Path.Combine(folder, "throughput.svg"));
        }
    }
}
