using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Http;

/// <summary>
/// <c>GET /v1/node</c> and <c>/v1/node/log</c>: this node's report on itself and its recent log, for troubleshooting.
/// </summary>
internal static class NodeView
{
    /// <summary>Handles <c>GET /v1/node</c>.</summary>
    public static ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            return call.RejectAsync(problem);
        }

        var api = call.Api;
        call.SetHeaders(StatusCodes.Status200OK, api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        CacheHeaders.ForbidStoring(call.Response);
        var body = api.Features.Aggregate(
            Read(api, ReadFailedIndexes(call)),
            static (node, feature) => feature.Describe(node)
        );
        return call.EndAsync(JsonSerializer.SerializeToUtf8Bytes(body, ResponseJson.Default.NodeBody));
    }

    /// <summary>Handles <c>GET /v1/node/log</c>.</summary>
    public static ValueTask RespondWithLogAsync(Call call)
    {
        if (call.Caller is { IsLimited: true } limited)
        {
            return call.RejectAsync(
                limited.OutOfScope("the node's log, which contains other callers' keys, token names and addresses")
            );
        }

        if (call.Caller is { IsRoleImplicit: true } user)
        {
            var detail =
                $"the user '{user.Name}' was granted no role: grant it the role monitor to let it read the log";
            return call.RejectAsync(new Problem(ProblemCode.Forbidden, detail));
        }

        var linesText = call.Query.Take("lines");

        // By default, all lines that the node retains. Numbers.Read returns null for a value outside the range.
        if ((linesText is null ? LogRing.Capacity : Numbers.Read(linesText, 1, LogRing.Capacity)) is not { } lines)
        {
            return call.RejectAsync(
                Problem.Malformed("lines", $"lines must be an integer from 1 to {LogRing.Capacity}")
            );
        }

        if (call.Query.RejectUnknown("lines") is { } problem)
        {
            return call.RejectAsync(problem);
        }

        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "text/plain; charset=utf-8";
        CacheHeaders.ForbidStoring(call.Response);
        return call.EndAsync(Encoding.UTF8.GetBytes(string.Concat(call.Api.Diagnosis.Log.Read((int)lines))));
    }

    private static NodeBody Read(HttpServices api, string[] failedIndexes)
    {
        var options = api.Options;
        var history = RetainedHistory.Of(api);
        var status = api.Consensus.Status;
        var peers = status.Members.Where(member => member.Member.Id != options.Node);
        return new(
            options.Node,
            Product.Version,
            Consensus.Transport.Frame.Protocol,
            RuntimeInformation.FrameworkDescription,
            RuntimeInformation.OSDescription,
            Environment.ProcessorCount,
            api.Diagnosis.StartedAt,
            api.Diagnosis.Now,
            NodeDiagnosis.ClockSource(),
            Sync: LatencyBody.Of(api.Diagnosis.Syncs.Read()),
            Peers:
            [
                .. peers.Select(peer => new PeerBody(
                    peer.Member.Id,
                    LatencyBody.Of(peer.RoundTrips?.Read()),
                    peer.LinkFailure
                )),
            ],
            History: new(history.Oldest, history.Newest, history.OldestAt, history.Skipped),
            Incarnation: api.SessionHistory.FinalIncarnation,
            FirstWriteAt: TimeOf(status.FirstWriteTime),
            LastWriteAt: TimeOf(api.Store.Applied.Time),
            LostPositionAt: TimeOf(api.SessionHistory.LostPositionAt),
            Damage: api.Diagnosis.Metrics.Consensus.Damage,
            TooSlowMembers: [.. api.Diagnosis.Metrics.Consensus.TooSlowMembers],
            InternalErrors: Array.ConvertAll(
                api.Failures.ReadRecent(),
                static error => new InternalErrorBody(error.Source, error.Reason, error.At, error.Count)
            ),
            FailedIndexes: failedIndexes,
            Dependencies: [.. FailingDependencies.Of(api)],
            Copies: null,
            Certificate: options.Security.Certificates is { Certificate: var certificate, Chain: var chain }
                ? new(
                    certificate.Subject,
                    certificate.NotBefore.ToUniversalTime(),
                    certificate.NotAfter.ToUniversalTime(),
                    chain.NotAfter,
                    chain.FirstToExpire,
                    chain.Authority,
                    chain.TrustedAuthorities,
                    [.. Platform.Security.NodeCertificates.NamesOf(certificate)],
                    options.Security.Certificates.FilesProblem
                )
                : null,
            AdminTokenCount: options.Security.Admins?.Count,
            UnfinishedRotations:
            [
                .. options.Security.Admins is { IsRotating: true } ? ["token"] : (string[])[],
                .. options.Security.Certificates is { IsRotating: true } ? ["cert"] : (string[])[],
            ],
            ElectionTimeoutMs: LatencyBody.Milliseconds(options.ElectionTimeout),
            HeartbeatIntervalMs: LatencyBody.Milliseconds(options.HeartbeatInterval),
            MaxClockSkewMs: LatencyBody.Milliseconds(options.MaxClockSkew),
            KeepHistoryMs: (long?)options.KeepHistory?.TotalMilliseconds,
            KeepRevisions: options.KeepRevisions,
            HeapBytes: api.Budgets.Plan.Heap,
            Budgets: [.. api.Budgets.All.Select(ToBody)],
            Settings: ClusterSettings.Of(options),
            Options: options.SpecifiedValues.ToDictionary(
                option => option.Name,
                option => OptionRedaction.Redact(option.Name, option.Value)
            )
        );
    }

    private static string[] ReadFailedIndexes(Call call)
    {
        using var rows = call.ReadRows();
        var failed = TableIndex.All(rows).Where(static each => each.Index.State == IndexState.Failed);
        return [.. failed.Take(100).Select(static each => $"{each.Table}/{each.Index.Name}")];
    }

    private static BudgetBody ToBody(MemoryBudget pool) =>
        new(
            pool.Name,
            pool.Unit == BudgetUnit.Bytes ? "bytes" : "files",
            pool.Used,
            pool.Guaranteed,
            pool.Limit,
            pool.Rejected
        );

    /// <summary>Converts microseconds since 1970; null for 0, which means never.</summary>
    private static DateTimeOffset? TimeOf(long microseconds) =>
        microseconds > 0 ? UnixTime.FromMicroseconds(microseconds) : null;
}
