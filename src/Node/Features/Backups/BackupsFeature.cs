using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Metrics;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Features.Backups;

/// <summary>Backups on request, and the reports of the scheduled ones.</summary>
/// <param name="backups">Null only if no node runs, as when the routes are listed.</param>
internal sealed class BackupsFeature(BackupSource? backups) : IFeature
{
    private static readonly Route _snapshot = new(
        "/v1/snapshot",
        Open(GetWithoutHead(Audited.As("backup", SendBackup.RespondAsync), BackupSpec.BackUp))
    );

    private HttpServices _node = null!;

    public IReadOnlyList<Route> Routes => [_snapshot];

    public IReadOnlyList<SeriesDefinition> Series => BackupSeries.All;

    public void Register(HttpServices node, ILoggerFactory logging)
    {
        _node = node;
        node.Add(backups!);
        var metrics = node.Diagnosis.Metrics;
        metrics.Add(metrics.Define(Series), new BackupsCollector(node.Options, backups!));
    }

    public Route? FindRoute(Call call) => call.Target.Path == _snapshot.Path ? _snapshot : null;

    public Task? TryRespond(Call call, Result result) =>
        result is BackupReady ready ? SendBackup.WriteResponseAsync(call, ready).AsTask() : null;

    public ClusterBody Describe(ClusterBody cluster) =>
        backups!.Report is { } report
            ? cluster with
            {
                Backup = ToBody(report, _node.Leaderless?.Tables.Leaderless.Count),
            }
            : cluster;

    public NodeBody Describe(NodeBody node)
    {
        if (backups!.Report is not { Waiting: { } waited } report || waited < FailingDependencies.LongWait)
        {
            return node;
        }

        var problem = $"the backups have waited for {report.Folder} for {FailingDependencies.Seconds(waited)}";
        return node with { Dependencies = [.. node.Dependencies, new("backup", problem)] };
    }

    private static BackupBody ToBody(BackupReport report, int? leaderlessTables)
    {
        var newest = report.Newest;
        var segments = report.Segments;
        return new(
            report.Folder,
            newest?.Name,
            newest?.Kind,
            newest?.CreatedAt.UtcDateTime,
            newest?.Revision,
            newest?.Bytes,
            report.Next?.UtcDateTime,
            report.AnyError,
            report.IsEncrypted,
            segments?.ArchivedRevision,
            segments is null ? null : Math.Round(segments.Lag.TotalSeconds, digits: 3),
            segments?.Every.TotalSeconds,
            report.Upload is { } upload
                ? new BackupUploadBody(
                    PreparedBackup.NameOf(upload.Header, report.IsEncrypted),
                    upload.WrittenBytes,
                    upload.ExpectedBytes is > 0 and var expected ? expected : null
                )
                : null,
            leaderlessTables > 0 ? leaderlessTables : null,
            report.RemovalError
        );
    }
}
