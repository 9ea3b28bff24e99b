using System.Net.Sockets;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Supervision;

namespace RaftCluster.Node.Features.Sites;

/// <summary>The check of <c>/readyz?sites=true</c>. The leader runs the links, so a follower asks it.</summary>
internal static class SiteReadiness
{
    private const string Name = HealthPages.Sites;

    /// <summary>Without the check "leader", a node asks no other. So two nodes never keep asking each other.</summary>
    private const string AtLeader = $"/readyz?{Name}&verbose&exclude=store&exclude=leader";

    private const string Passed = $"[+]{Name}: ok";
    private const string Failed = $"[-]{Name}: ";

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);

    public static async ValueTask<Check> CheckAsync(Call call, bool asksLeader)
    {
        using (var rows = call.ReadRows())
        {
            var sites = call.Api.Get<SiteService>();
            if (sites.IsLeader || SiteRow.ReadAll(rows).Others.IsEmpty)
            {
                return new(Name, sites.WhyUnfit(rows));
            }
        }

        return asksLeader && call.Api.Consensus.Status.Leader is { } leader
            ? new(Name, await AskAsync(call, leader))
            : new(Name, "only the leader knows the state of the links to other sites");
    }

    private static async ValueTask<string?> AskAsync(Call call, Member leader)
    {
        using var limit = new TimeLimit(_timeout, call.Api.Time, call.Aborted);
        try
        {
            var page = await call.Api.Forwarder.QueryAsync(leader, AtLeader, acceptsErrors: true, limit.Token);
            var lines = Encoding.UTF8.GetString(page).Split('\n');
            var failure = Array.Find(lines, static line => line.StartsWith(Failed, StringComparison.Ordinal));
            return lines.Contains(Passed)
                ? null
                : failure?[Failed.Length..]
                    ?? $"the leader, {leader.Id}, does not report the state of the links to other sites";
        }
        catch (Exception failed)
            when (failed is HttpRequestException or SocketException or IOException or OperationCanceledException)
        {
            return $"the leader, {leader.Id}, does not respond";
        }
    }
}
