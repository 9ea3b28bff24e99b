using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>Fetches a member's own view of the cluster, as JSON.</summary>
internal delegate ValueTask<byte[]> ViewSource(Member member, CancellationToken cancellation);

/// <summary>A member's view, or why there is none.</summary>
internal sealed record MemberReply(MemberStatus Status, byte[]? View, string? Failure, TimeSpan Took);

/// <summary>Asks all members for their views at once. It needs no leader.</summary>
internal sealed class MemberSurvey
{
    /// <summary>How long a member has to answer: a node that works does so in milliseconds, on a machine that is very busy in hundreds.</summary>
    public static readonly TimeSpan TimeLimit = TimeSpan.FromMilliseconds(1500);

    /// <summary>A survey is shown to all who ask within this time: many who watch cost the members no more than one.</summary>
    private static readonly TimeSpan _keep = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private Task<(DateTimeOffset At, MemberReply[] Replies)>? _newest;
    private long _begunAt;

    /// <summary>The survey that is under way or fresh, or else a new one.</summary>
    public Task<(DateTimeOffset At, MemberReply[] Replies)> NewestAsync(NodeServices node, ViewSource fetch)
    {
        lock (_gate)
        {
            if (_newest is null || (_newest.IsCompleted && (!_newest.IsCompletedSuccessfully || node.Time.GetElapsedTime(_begunAt) >= _keep)))
            {
                _begunAt = node.Time.GetTimestamp();
                _newest = MakeAsync(node, fetch);
            }

            return _newest;
        }
    }

    private static async Task<(DateTimeOffset At, MemberReply[] Replies)> MakeAsync(NodeServices node, ViewSource fetch) =>
        (node.Diagnosis.Now,
            await Task.WhenAll(node.Consensus.Status.Members.Select(member => AskAsync(node, member, fetch))));

    private static async Task<MemberReply> AskAsync(NodeServices node, MemberStatus status, ViewSource fetch)
    {
        var (member, begun) = (status.Member, node.Time.GetTimestamp());
        using var limit = new CancellationTokenSource(TimeLimit, node.Time);
        byte[]? view = null;
        string? failure;
        try
        {
            view = await fetch(member, limit.Token);
            failure = Fault(node, member, view);
        }
        catch (OperationCanceledException)
        {
            failure = string.Create(CultureInfo.InvariantCulture, $"no response within {TimeLimit.TotalMilliseconds} ms");
        }
        catch (Exception away) when (away is HttpRequestException or SocketException or IOException or ObjectDisposedException)
        {
            failure = away.Message;
        }

        return new MemberReply(status, failure is null ? view : null, failure, node.Time.GetElapsedTime(begun));
    }

    /// <summary>Why an answer is not that member's view: its address may have gone to somebody else.</summary>
    private static string? Fault(NodeServices node, Member member, byte[] answer)
    {
        try
        {
            using var json = JsonDocument.Parse(answer);
            var (cluster, id) = (json.RootElement.GetProperty("id").GetString(), json.RootElement.GetProperty("node").GetString());
            return cluster == node.History.ClusterId.ToString("x16", CultureInfo.InvariantCulture) && id == member.Id
                ? null
                : $"node {id} of cluster {cluster} responds at this address";
        }
        catch (Exception other) when (other is JsonException or InvalidOperationException or KeyNotFoundException)
        {
            return "the server at this address is not a cluster node";
        }
    }
}
