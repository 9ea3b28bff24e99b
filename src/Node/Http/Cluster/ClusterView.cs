using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Space;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /v1/cluster</c>: how this node sees the cluster.</summary>
internal static class ClusterView
{
    public static async ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            await call.RejectAsync(problem);
            return;
        }

        var body = await ReadAsync(call.Api, call.Aborted);
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        CacheHeaders.ForbidStoring(call.Response);
        await call.EndAsync(body);
    }

    /// <summary>The cluster's id in hexadecimal.</summary>
    public static string IdOf(HttpServices api) => api.History.ClusterId.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>How a node sees the cluster now.</summary>
    public static async ValueTask<byte[]> ReadAsync(HttpServices api, CancellationToken aborted)
    {
        var space = api.Space;
        var usage = space is null ? null : await space.UsageAsync(aborted);
        // Read once, so that the index, the revision and the hash belong together.
        var applied = api.Store.Applied;
        var status = api.Consensus.Status;
        var load = api.Diagnosis.Load;
        string[] brokenLinks =
        [
            .. status.Members.Where(one => one.LinkFailure is not null).Select(one => one.Member.Id),
        ];
        var body = new ClusterBody(
            IdOf(api),
            api.Options.Cluster,
            api.History.Epoch,
            status.Self.Id,
            HttpCodes.Text(status.Role),
            LeaderBody.Of(status.Leader),
            status.LeaderUnreachable ?? (status.Leader is null ? null : api.Health.WhyNotForward(status.Leader.Id)),
            status.AddressProblem,
            status.Term,
            status.FirstIndex,
            status.LastIndex,
            status.CommitIndex,
            applied.Index,
            applied.Revision,
            RetainedHistory.OldestRevision(api),
            applied.StateHash.ToString(),
            Product.Version,
            Product.Started,
            Environment.ProcessId,
            status.StateVersion,
            status.LocalStateVersion,
            HttpCodes.Text(status.Failover),
            status.IsDrained,
            status.Rebuilding,
            IncompleteCopies: 0,
            status.Configuration,
            Disk: usage is null ? null : ToBody(space!, usage),
            HttpCodes.Text(status.DiskHealth),
            status.DiskProblem,
            Members: [.. status.Members.Select(member => ToBody(member, status.LastIndex))],
            Backup: null,
            Load: new(
                LatencyBody.Of(load.Reads.Read()),
                LatencyBody.Of(load.Writes.Read()),
                load.Failed,
                LatencyBody.Of(api.Diagnosis.Syncs.Read())
            ),
            Stopping: api.Health.IsStopping ? true : null,
            api.Options.Zone,
            BrokenLinks: brokenLinks is [] ? null : brokenLinks,
            Copy: null
        );
        body = api.Features.Aggregate(body, static (cluster, feature) => feature.Describe(cluster));
        return JsonSerializer.SerializeToUtf8Bytes(body, ResponseJson.Default.ClusterBody);
    }

    private static DiskBody ToBody(NodeSpace space, DiskUsage usage)
    {
        var freeSpace = space.Current;
        return new(
            space.Folder,
            freeSpace.Total,
            freeSpace.Free,
            freeSpace.Reserve,
            freeSpace.Working,
            freeSpace.IsLow,
            usage.Log,
            usage.Spare,
            usage.Rows,
            usage.Copies,
            usage.Snapshots,
            usage.Aside,
            usage.Backups,
            usage.Other
        );
    }

    private static ClusterMemberBody ToBody(MemberStatus status, long lastIndex)
    {
        var member = MemberBody.Of(status, lastIndex);
        return new(
            member.Id,
            member.Role,
            member.Url,
            member.Peer,
            member.MatchIndex,
            member.Lag,
            member.LastContactMs,
            status.StateVersion,
            Disk: status.DiskSpace is { } freeSpace ? new(freeSpace.Free, freeSpace.IsLow) : null,
            HttpCodes.Text(status.DiskHealth),
            Snapshot: status.Snapshot is { } snapshot
                ? new(snapshot.Index, snapshot.Sent, snapshot.Total, snapshot.LacksSpace)
                : null,
            member.Replica,
            member.CaughtUp
        );
    }
}
