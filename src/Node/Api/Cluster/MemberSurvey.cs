using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>Fetches a member's own view of the cluster, as JSON.</summary>
internal delegate ValueTask<byte[]> ViewSource(Member member, CancellationToken cancellation);

/// <summary>A member's view, or why there is none.</summary>
internal sealed record MemberReply(MemberStatus Status, byte[]? View, string? Failure, TimeSpan Elapsed);

/// <summary>Queries all members in parallel for their views of the cluster. It works without a leader.</summary>
internal sealed class MemberSurvey
{
    /// <summary>
    /// How long a member has to respond. A healthy node needs milliseconds, or hundreds of them on a very busy machine.
    /// </summary>
    public static readonly TimeSpan TimeLimit = TimeSpan.FromMilliseconds(1500);

    /// <summary>How long a survey is cached, so that many watchers cost the members no more than one.</summary>
    private static readonly TimeSpan _cacheLifetime = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private Task<(DateTimeOffset At, MemberReply[] Replies)>? _newest;
    private long _startedAt;

    /// <summary>Returns the survey that is running or cached, or starts a new one.</summary>
    public Task<(DateTimeOffset At, MemberReply[] Replies)> NewestAsync(NodeServices node, ViewSource fetch)
    {
        lock (_gate)
        {
            if (_newest is null || HasFailedOrExpired(_newest, node.Time))
            {
                _startedAt = node.Time.GetTimestamp();
                _newest = SurveyAsync(node, fetch);
            }

            return _newest;
        }
    }

    /// <summary>Whether a survey must be replaced. One that is still running is shared, however old it is.</summary>
    private bool HasFailedOrExpired(Task survey, TimeProvider time) =>
        survey.IsCompleted && (!survey.IsCompletedSuccessfully || time.GetElapsedTime(_startedAt) >= _cacheLifetime);

    private static async Task<(DateTimeOffset At, MemberReply[] Replies)> SurveyAsync(
        NodeServices node,
        ViewSource fetch
    ) =>
        (
            node.Diagnosis.Now,
            await Task.WhenAll(node.Consensus.Status.Members.Select(member => QueryAsync(node, member, fetch)))
        );

    public static async Task<MemberReply> QueryAsync(NodeServices node, MemberStatus status, ViewSource fetch)
    {
        var member = status.Member;
        var started = node.Time.GetTimestamp();
        using var limit = new CancellationTokenSource(TimeLimit, node.Time);
        byte[]? view = null;
        string? failure;
        try
        {
            view = await fetch(member, limit.Token);
            failure = CheckIdentity(node, member, view);
        }
        catch (OperationCanceledException)
        {
            failure = string.Create(
                CultureInfo.InvariantCulture,
                $"no response within {TimeLimit.TotalMilliseconds} ms"
            );
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or IOException or ObjectDisposedException)
        {
            failure = exception.Message;
        }

        return new MemberReply(status, failure is null ? view : null, failure, node.Time.GetElapsedTime(started));
    }

    /// <summary>
    /// Checks that a response is this member's view, because its address may now belong to something else. Returns the
    /// error, or null.
    /// </summary>
    private static string? CheckIdentity(NodeServices node, Member member, byte[] response)
    {
        try
        {
            using var json = JsonDocument.Parse(response);
            var cluster = json.RootElement.GetProperty("id").GetString();
            var id = json.RootElement.GetProperty("node").GetString();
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
