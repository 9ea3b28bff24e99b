using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Features.Etcd.Upkeep;

/// <summary>
/// Serves the plain GET endpoints that etcd's tools and probes use: <c>/version</c>, <c>/health</c>, and the individual
/// checks under <c>/livez</c> and <c>/readyz</c>.
/// </summary>
internal sealed class Probes(Http.HttpServices api, NodeSession session)
{
    private const string Version = "/version";
    private const string Health = "/health";
    private const string LiveRead = "/livez/serializable_read";
    private const string LocalRead = "/readyz/serializable_read";
    private const string QuorumRead = "/readyz/linearizable_read";
    private const string Corruption = "/readyz/data_corruption";
    private const string Voter = "/readyz/non_learner";

    private readonly Alarms _alarms = new(api, session);

    public static bool Matches(HttpRequest request, string path) =>
        path is Version or Health or Alarms.Path or LiveRead or LocalRead or QuorumRead or Corruption or Voter
        && HttpMethods.IsGet(request.Method);

    public async ValueTask RespondAsync(HttpContext http, string path)
    {
        switch (path)
        {
            case Version:
                var version = api.Options.EtcdVersion;
                await WriteAsync(
                    http,
                    isHealthy: true,
                    "application/json",
                    $$"""{"etcdserver":"{{version}}","etcdcluster":"{{version}}"}"""
                );
                break;
            case Health:
                var reason = await CheckHealthAsync(http.Request.Query);
                var health = reason is null ? "true" : "false";
                await WriteAsync(
                    http,
                    reason is null,
                    "application/json",
                    $$"""{"health":"{{health}}","reason":"{{reason}}"}"""
                );
                break;
            case Alarms.Path:
                // Not one of etcd's endpoints: a follower queries its leader here for the members that have an alarm.
                await WriteAsync(http, isHealthy: true, "text/plain", _alarms.Format());
                break;
            default:
                await WriteCheckAsync(http, path);
                break;
        }
    }

    private static async ValueTask WriteAsync(HttpContext http, bool isHealthy, string type, string text)
    {
        http.Response.StatusCode = isHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        http.Response.ContentType = type;
        http.Response.Headers.CacheControl = "no-store";
        _ = await http.Response.BodyWriter.WriteAsync(Encoding.ASCII.GetBytes(text));
    }

    private async ValueTask WriteCheckAsync(HttpContext http, string path)
    {
        // A node that finds its data damaged exits, so one that responds passes data_corruption.
        var failure = path switch
        {
            QuorumRead => await TryReadAsync(),
            LocalRead when api.Consensus.Leadership.IsRebuilding => "this node is being rebuilt",
            Voter when api.Consensus.Leadership.Role == Role.Learner => "this node is a learner",
            _ => null,
        };
        var name = path[(path.LastIndexOf('/') + 1)..];
        var passed = http.Request.Query.ContainsKey("verbose") ? $"[+]{name} ok\nok\n" : "ok\n";
        await WriteAsync(
            http,
            failure is null,
            "text/plain",
            failure is null ? passed : $"[-]{name} failed: {failure}\n"
        );
    }

    /// <returns>The reason that <c>/health</c> gives; null when the node is healthy.</returns>
    private async ValueTask<string?> CheckHealthAsync(IQueryCollection query)
    {
        // NOSPACE, for a low disk or a full quota, is the only one of etcd's alarms that a node raises.
        if (!query["exclude"].Contains("NOSPACE") && await _alarms.FindAsync() is [_, ..])
        {
            return "ALARM NOSPACE";
        }

        // In etcd's terms a serializable read is a local one, which needs no leader.
        return query["serializable"] is ["true", ..] ? null : await TryReadAsync();
    }

    /// <returns>Why a linearizable read fails; null when it succeeds.</returns>
    private async ValueTask<string?> TryReadAsync()
    {
        if (api.Consensus.Leadership.Leader is null || api.Health.IsStopping)
        {
            return "RAFT NO LEADER";
        }

        using var deadline = Deadline.Start(api.Options.EtcdWait, api);
        return await session.ConfirmAsync(deadline) == ReadGateResult.Open
            ? null
            : "RANGE ERROR:etcdserver: request timed out";
    }
}
