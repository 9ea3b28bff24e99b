using System.Collections.Immutable;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>One node's view of the cluster, or the reason why it is unavailable.</summary>
internal sealed record NodeView(string? Id, Uri Url, ClusterStatus? Status, string? Failure)
{
    /// <summary>A node reports a probe of its disk as hung only after this time.</summary>
    private static readonly TimeSpan _probeVerdictDelay = TimeSpan.FromSeconds(3);

    /// <summary>Whether the node responded but belongs to another cluster.</summary>
    internal bool IsForeign { get; private init; }

    internal bool IsReplica { get; init; }

    /// <summary>The node's rejection of a missing or insufficient token; null otherwise.</summary>
    internal RaftClusterException? Denied { get; private init; }

    /// <summary>
    /// Advice for a port that responds with the wrong protocol or certificate; null for any other failure.
    /// </summary>
    internal string? Mismatch { get; private init; }

    /// <summary>Why its disk does not work, by its own judgement or by a probe; null if it works.</summary>
    internal string? DiskFailure
    {
        get => Status?.DiskHealth == "stalled" ? Status.DiskProblem ?? "its disk is stalled" : field;
        private init;
    }

    /// <summary>The readiness checks that failed at the last probe, apart from a drain; null for none.</summary>
    internal string? NotReady { get; private init; }

    /// <summary>The advice for when none of the nodes has responded.</summary>
    internal static string UnreachableHint(IEnumerable<NodeView> views) =>
        views.Select(static view => view.Mismatch).FirstOrDefault(static advice => advice is not null)
        ?? Cli.Failure.NoClusterHint;

    /// <summary>Has the node write to its disk now. An idle node notices a hung disk only after seconds.</summary>
    internal async Task<NodeView> ProbeDiskAsync(
        RaftClusterClient client,
        TimeSpan timeLimit,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        // A node waits about this long for its probe, and then responds with the result of the previous one.
        var probeWait = TimeSpan.FromSeconds(1);
        var startedAt = time.GetTimestamp();
        string[] lines = [];
        var failure = DiskFailure ?? await AskAsync();
        if (failure is null && time.GetElapsedTime(startedAt) >= 0.8 * probeWait)
        {
            await Task.Delay(_probeVerdictDelay, time, cancellation);
            failure = await AskAsync();
        }

        var failing = lines
            .Where(line => line is ['[', '-', ']', ..] && !line.StartsWith("[-]drained", StringComparison.Ordinal))
            .Select(line => line[3..])
            .ToList();
        return this with { DiskFailure = failure, NotReady = failing.Count > 0 ? string.Join("; ", failing) : null };

        async Task<string?> AskAsync()
        {
            const string failed = "[-]store: ";
            try
            {
                lines = (await client.GetHealthAsync(Url, timeLimit + probeWait, cancellation)).Report.Split('\n');
                return Array.Find(lines, line => line.StartsWith(failed, StringComparison.Ordinal))?[failed.Length..];
            }
            catch (RaftClusterException)
            {
                // A proxy may pass only the API.
                return null;
            }
        }
    }

    /// <summary>
    /// Marks the nodes whose cluster id differs from the majority's. A node that lost its disk and knows no other node
    /// starts a new cluster, which must not be mistaken for this one. So nodes without any write never outvote one
    /// that has data.
    /// </summary>
    internal static IEnumerable<NodeView> MarkForeignNodes(IReadOnlyCollection<NodeView> views)
    {
        var majorityClusterId = views
            .Select(view => view.Status)
            .OfType<ClusterStatus>()
            .GroupBy(status => status.Id)
            .MaxBy(cluster =>
                (
                    cluster.Any(status => status.Revision > 0),
                    cluster.Count(),
                    cluster.Max(status => status.Members.Count)
                )
            )
            ?.Key;
        return views.Select(view =>
            view.Status is null || view.Status.Id == majorityClusterId
                ? view
                : view with
                {
                    Status = null,
                    Failure = $"it belongs to another cluster, {view.Status.Id}",
                    IsForeign = true,
                }
        );
    }

    internal static async Task<NodeView> QueryAsync(
        RaftClusterClient client,
        Uri endpoint,
        TimeSpan timeLimit,
        CancellationToken cancellation
    )
    {
        try
        {
            var status = await client.GetNodeStatusAsync(endpoint, timeLimit, cancellation);
            return new NodeView(status.Node, endpoint, status, Failure: null);
        }
        catch (RaftClusterException failed)
        {
            return new NodeView(Id: null, endpoint, Status: null, RootCause.Of(failed))
            {
                // The client has found another cluster at a member's address, and has not sent the request.
                IsForeign = failed.InnerException is InvalidDataException,
                Denied = failed.Code is "unauthenticated" or "forbidden" ? failed : null,
                Mismatch = Cli.Failure.OfMismatch(failed),
            };
        }
    }
}

/// <summary>The views of all nodes, and the conclusions from comparing them.</summary>
internal sealed record StatusReport(ImmutableArray<NodeView> Views, string? Leader, long Commit, bool ReplicasDiffer)
{
    /// <summary>Which members may be stopped; null if no node has responded.</summary>
    internal RedundancyInfo? Redundancy { get; init; }

    internal static StatusReport Of(ImmutableArray<NodeView> views)
    {
        // Nodes at the same revision must have the same state hash.
        var differ = views
            .Where(view => view.Status?.StateHash is not null)
            .GroupBy(view => view.Status!.Revision)
            .Any(same => same.Select(view => view.Status!.StateHash).Distinct().Count() > 1);
        var commit = views.Max(view => view.Status?.CommitIndex) ?? 0;
        return new StatusReport(views, LeaderOf(views.Select(view => view.Status))?.Node, commit, differ);
    }

    /// <summary>
    /// Returns the node that claims to lead, or null. A deposed leader may not know it yet, so the highest term wins.
    /// </summary>
    internal static ClusterStatus? LeaderOf(IEnumerable<ClusterStatus?> statuses) =>
        statuses.Where(status => status?.Role == "leader").MaxBy(status => status!.Term);

    /// <summary>Says how many voters work and who leads; null if no node has listed any voters.</summary>
    internal string? Summary
    {
        get
        {
            var (working, voters) = Voters;
            var quorum = (voters / 2) + 1;

            // A voter that is far behind or low on disk space can't stand in for one that fails.
            var reliable = Views.Where(view => !IsImpaired(view)).Select(ExaminedNode.WithoutReport);
            var spare = (ExaminedNode.CountVoters([.. reliable]).Working - quorum) switch
            {
                _ when working < quorum => ", which is not a majority",
                <= 0 => voters > 1 ? ", and no more can fail" : "",
                var more => $", and {more} can fail",
            };
            return voters == 0
                ? null
                : $"{working} of {voters} {(voters == 1 ? "voter works" : "voters work")}{spare}. "
                    + (Leader is null ? "There is no leader." : $"{Leader} leads.");
        }
    }

    /// <summary>Whether the cluster responds, but lacks a leader or a member, or has a sick disk or backup.</summary>
    internal bool NeedsAttention =>
        Voters is { All: > 0 } voters
        && (
            Leader is null
            || voters.Working < voters.All
            || Views.Any(static view =>
                view.Status is null or { Disk.Low: true } or { DiskProblem: not null } or { Backup.Error: not null }
            )
        );

    private (int Working, int All) Voters => ExaminedNode.CountVoters([.. Views.Select(ExaminedNode.WithoutReport)]);

    private bool IsImpaired(NodeView view) =>
        Redundancy?.Problems.Any(why => why.Node == view.Id && why.Code is "member-unavailable" or "disk-low") == true;

    /// <summary>Describes how the nodes' versions differ; null if they don't.</summary>
    internal string? VersionSkew
    {
        get
        {
            var known = Views
                .Select(view => view.Status)
                .OfType<ClusterStatus>()
                .Where(status => status.Version is not null)
                .ToArray();
            if (known.Select(status => (status.Version, status.OwnStateVersion)).Distinct().Count() < 2)
            {
                return null;
            }

            var nodes = string.Join(
                ", ",
                known.Select(status =>
                    $"{status.Node} {status.Version} (applies state version {status.OwnStateVersion})"
                )
            );
            return $"the nodes run different versions: {nodes}; "
                + $"the cluster's state version is {known.Max(status => status.StateVersion)}";
        }
    }

    /// <summary>How many committed entries a node has yet to apply.</summary>
    internal long? LagOf(NodeView view) => view.Status is { } status ? Math.Max(0, Commit - status.AppliedIndex) : null;

    /// <summary>
    /// The percentage of a snapshot that a node has received, as it or its leader reports; null if none is being sent.
    /// </summary>
    internal int? SnapshotPercentOf(NodeView view) =>
        Views
            .SelectMany(other => other.Status?.Members ?? [])
            .Where(member => member.Id == view.Id)
            .Max(member =>
                member.Snapshot is { TotalBytes: > 0 } snapshot
                    ? (int?)(snapshot.Bytes * 100 / snapshot.TotalBytes)
                    : null
            );

    internal StatusLine ToLine() =>
        new(
            Leader,
            ReplicasDiffer,
            [
                .. Views.Select(view => new NodeLine(
                    view.Id,
                    view.Url.GetLeftPart(UriPartial.Authority),
                    view.Status is not null,
                    view.Failure,
                    view.Status?.Role,
                    view.Status?.Term,
                    view.Status?.CommitIndex,
                    view.Status?.AppliedIndex,
                    view.Status?.Revision,
                    view.Status?.StateHash,
                    LagOf(view),
                    view.Status?.Rebuilding,
                    SnapshotPercentOf(view),
                    view.Status is { Drained: true } ? true : null,
                    view.Status?.Disk,
                    view.Status?.Version,
                    view.Status?.StateVersion,
                    view.Status?.OwnStateVersion,
                    view.Status is { IncompleteCopies: > 0 and var incomplete } ? incomplete : null,
                    view.Status?.Backup,
                    view.Status?.DiskHealth,
                    view.Status?.DiskProblem,
                    view.IsReplica ? true : null
                )),
            ],
            Redundancy
        );
}
