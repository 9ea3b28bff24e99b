using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Platform.Outbound;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Membership;

/// <summary>Another node's response to a membership request.</summary>
internal abstract record MembersReply
{
    private MembersReply() { }

    public sealed record Done(MembersBody Members) : MembersReply;

    /// <summary>The request failed for now, and may be retried.</summary>
    /// <param name="ByNode">Whether a node responded, rather than nobody or an intermediary.</param>
    /// <param name="Session">The response's session token, which names the node's cluster; null for none.</param>
    public sealed record Retryable(string Reason, bool ByNode = false, string? Session = null) : MembersReply;

    /// <summary>The request was rejected.</summary>
    /// <param name="ByNode">Whether a node rejected it, rather than an intermediary such as a proxy.</param>
    public sealed record Rejected(string Reason, bool ByNode = false, string? Code = null) : MembersReply;
}

/// <summary>
/// A client for <c>/v1/members</c> on other nodes, with which this node joins, leaves, lists the members and changes
/// its own entry.
/// </summary>
/// <param name="security">The certificates and tokens with which nodes authenticate each other.</param>
/// <param name="known">The members that this node knows; none before it has joined.</param>
internal sealed class MembersClient(NodeSecurity security, Func<IEnumerable<Member>> known) : IDisposable
{
    public static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(20);

    private static readonly HttpRequestOptionsKey<int> _turn = new("turn");

    // How many requests to each URL have failed.
    private readonly ConcurrentDictionary<Uri, int> _failures = [];

    private readonly HttpClient _http = new(security.Secure(CreateHandler(), known)) { Timeout = _timeLimit };

    /// <summary>
    /// Requests to become a member. It is idempotent: a node that is a member already gets the same response.
    /// </summary>
    public Task<MembersReply> JoinAsync(Uri url, NodeOptions options, CancellationToken token) =>
        SendAsync(
            HttpMethod.Post,
            url,
            "/v1/members",
            new JoinBody(
                options.Node,
                Addresses.Format(options.Http),
                options.Peer.ToString(),
                options is { Replica: false, Promote: Promotion.Auto }
                    ? null
                    : MemberWords.Of(options.Replica ? Promotion.Never : options.Promote),
                Replica: options.Replica ? true : null,
                NodeZone: (options.Replica ? options.Zone : null) ?? ""
            ),
            token
        );

    /// <summary>Lists the members.</summary>
    /// <param name="wait">How long it may wait for a leader.</param>
    public Task<MembersReply> ListAsync(Uri url, CancellationToken token, string wait = "2s") =>
        SendAsync(HttpMethod.Get, url, $"/v1/members?wait={wait}", body: null, token);

    /// <summary>Lists the members, and waits only briefly for a leader. Returns null after a timeout.</summary>
    public async Task<MembersReply?> ProbeAsync(Uri url, CancellationToken stop, string wait = "300ms")
    {
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(stop);
        expiry.CancelAfter(ProbeTimeout);
        try
        {
            return await ListAsync(url, expiry.Token, wait);
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Asks several nodes at once, and returns the responses of those that have a leader.</summary>
    public async Task<List<(Uri Url, MembersBody Members)>> ListAllAsync(
        IReadOnlyList<Uri> urls,
        CancellationToken stop
    )
    {
        var replies = await Task.WhenAll(urls.Select(url => ProbeAsync(url, stop, wait: "2s")));
        return
        [
            .. urls.Zip(replies)
                .Where(pair => pair.Second is MembersReply.Done)
                .Select(pair => (pair.First, ((MembersReply.Done)pair.Second!).Members)),
        ];
    }

    /// <summary>Asks a node for its own entry among the members, which needs no leader.</summary>
    /// <returns>Null if no member of that cluster responds in time.</returns>
    public async Task<Member?> IdentifyAsync(Uri url, ulong clusterId, TimeSpan timeout)
    {
        try
        {
            using var expiry = new CancellationTokenSource(timeout);
            using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(security.AddressOf(url), "/v1/cluster"));
            security.Authorize(request);
            using var response = await _http.SendAsync(request, expiry.Token);
            var bytes = await response.EnsureSuccessStatusCode().Content.ReadAsByteArrayAsync(expiry.Token);
            var view = JsonSerializer.Deserialize(bytes, MembersJson.Default.NodeViewBody);
            return view?.Id == $"{clusterId:x16}" ? view.ToMember() : null;
        }
        catch (Exception failure)
            when (failure
                    is HttpRequestException
                        or SocketException
                        or IOException
                        or OperationCanceledException
                        or JsonException
            )
        {
            return null;
        }
    }

    /// <summary>Changes this node's addresses in the membership.</summary>
    public Task<MembersReply> MoveAsync(Uri url, NodeOptions options, CancellationToken token) =>
        SendAsync(
            HttpMethod.Patch,
            url,
            $"/v1/members/{options.Node}",
            new JoinBody(Id: null, Addresses.Format(options.Http), options.Peer.ToString(), Promote: null, Self: true),
            token
        );

    public Task<MembersReply> SetPriorityAsync(Uri url, NodeOptions options, CancellationToken token) =>
        SendAsync(
            HttpMethod.Patch,
            url,
            $"/v1/members/{options.Node}",
            new JoinBody(Id: null, Url: null, Peer: null, Promote: null, options.Priority),
            token
        );

    public Task<MembersReply> SetZoneAsync(Uri url, NodeOptions options, CancellationToken token) =>
        SendAsync(
            HttpMethod.Patch,
            url,
            $"/v1/members/{options.Node}",
            new JoinBody(Id: null, Url: null, Peer: null, Promote: null, NodeZone: options.Zone ?? ""),
            token
        );

    /// <summary>Removes this node from the members.</summary>
    public Task<MembersReply> LeaveAsync(Uri url, NodeOptions options, CancellationToken token) =>
        SendAsync(HttpMethod.Delete, url, $"/v1/members/{options.Node}", body: null, token);

    public void Dispose() => _http.Dispose();

    private static SocketsHttpHandler CreateHandler()
    {
        var handler = OutboundHttp.CreateHandler(ConnectAsync);
        handler.ConnectTimeout = TimeSpan.FromSeconds(2);
        handler.PooledConnectionLifetime = TimeSpan.Zero;
        return handler;
    }

    /// <summary>
    /// Starts at a name's next address after each failure. An address may accept connections and still be of no use,
    /// such as that of a node which is waiting to join too.
    /// </summary>
    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken token)
    {
        var found = await HostResolver.Members.ResolveAsync(context.DnsEndPoint.Host, token);
        if (context.InitialRequestMessage.Options.TryGetValue(_turn, out var turn) && turn > 0 && found.Length > 1)
        {
            // The name server may rotate its answers too.
            found = [.. found.OrderBy(address => address.ToString(), StringComparer.Ordinal)];
            found = [.. found[(turn % found.Length)..], .. found[..(turn % found.Length)]];
        }

        return await HappyEyeballs.ConnectAsync(found, context.DnsEndPoint.Port, TimeProvider.System, token);
    }

    private async Task<MembersReply> SendAsync(
        HttpMethod method,
        Uri url,
        string target,
        JoinBody? body,
        CancellationToken token
    )
    {
        try
        {
            using var request = new HttpRequestMessage(method, new Uri(security.AddressOf(url), target));
            security.Authorize(request);
            if (body is { Id: not null, Promote: null })
            {
                // Without this header, a leader of 0.8.0 never takes the new member for a spare.
                request.Headers.UserAgent.ParseAdd("raftcluster-node");
            }

            // It counts as failed until it has succeeded, because it may be cancelled.
            var turn = _failures.GetValueOrDefault(url);
            _failures[url] = turn + 1;
            request.Options.Set(_turn, turn);
            if (body is not null)
            {
                request.Content = new ByteArrayContent(
                    JsonSerializer.SerializeToUtf8Bytes(body, MembersJson.Default.JoinBody)
                );
                request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/json");
            }

            using var response = await _http.SendAsync(request, token);
            var bytes = await response.Content.ReadAsByteArrayAsync(token);
            _failures[url] = response.IsSuccessStatusCode ? turn : turn + 1;
            return response.StatusCode is HttpStatusCode.OK or HttpStatusCode.Created
                ? Read(bytes)
                : ReadFailure(url, response, bytes);
        }
        // A cancellation that the caller did not request is the HTTP client's timeout.
        catch (Exception lost)
            when (lost is HttpRequestException or SocketException or IOException
                || (lost is OperationCanceledException && !token.IsCancellationRequested)
            )
        {
            return new MembersReply.Retryable($"{Addresses.Format(url)} did not respond: {OneLine.Of(lost)}");
        }
    }

    private static MembersReply Read(byte[] bytes)
    {
        try
        {
            var members = JsonSerializer.Deserialize(bytes, MembersJson.Default.MembersBody);
            // Id is the cluster id, which every node's response has.
            return members is { Id: not null }
                ? new MembersReply.Done(members)
                : new MembersReply.Rejected("it does not respond like a RaftCluster node");
        }
        catch (JsonException)
        {
            return new MembersReply.Rejected("it does not respond like a RaftCluster node");
        }
    }

    private static MembersReply ReadFailure(Uri url, HttpResponseMessage response, byte[] bytes)
    {
        var status = response.StatusCode;
        var session = response.Headers.TryGetValues("Raft-Session", out var values) ? values.First() : null;
        ProblemBody? problem = null;
        try
        {
            problem = JsonSerializer.Deserialize(bytes, MembersJson.Default.ProblemBody);
        }
        catch (JsonException)
        {
            // The body came from an intermediary, so only the status counts.
        }

        var why =
            $"{Addresses.Format(url)} responded with "
            + $"{(int)status}{(problem?.Detail is { } detail ? $": {detail}" : "")}";

        // An unknown outcome is retried too, because joining is idempotent.
        return (int)status >= 500 || problem is { Retryable: true }
            ? new MembersReply.Retryable(why, ByNode: problem?.Code is not null, session)
            : new MembersReply.Rejected(why, ByNode: problem?.Code is not null, problem?.Code);
    }
}
