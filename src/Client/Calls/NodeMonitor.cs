using System.Collections.Concurrent;
using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// The client's failure detector, shared by all calls. It distinguishes a silent node from a slow one: a node is silent
/// if it fails to respond to a probe while another node does respond. That other node is called its witness here. So a
/// slow link or a pause of this process marks no node as silent. A node that has no leader while another has one is cut
/// off, and is treated as silent, because a wait on it would never end.
/// </summary>
/// <remarks>
/// The monitor has no timer. Waiting attempts drive it, so an idle client or a quick call sends no probes.
/// <para>
/// Example with an interval of 1 s: an attempt has received nothing from node A for 1 s, so A is probed, and becomes
/// suspect. At 2 s it is still quiet, so node B is probed. If B responds in 10 ms, A is silent from 2.03 s on.
/// </para>
/// </remarks>
internal sealed class NodeMonitor(RaftClusterOptions options, HttpMessageInvoker http, Transport? transport = null)
{
    /// <summary>The check "store" is excluded, because it would make the node write to its disk.</summary>
    internal const string ProbeTarget = "/readyz?exclude=store";

    internal const int MaxProbeResponseLength = 64 << 10;

    private static readonly TimeSpan _probeTimeout = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<Uri, Node> _nodes = new();
    private readonly TimeProvider _time = options.Time;
    private readonly Lock _gate = new();

    // A probe serves all callers, and may go to an address that has not shown its cluster. So it has no token.
    private readonly RaftClusterOptions _anonymous = options.WithOnlyToken(null);

    private readonly BalancerDetector _balancer = new(
        options.WithOnlyToken(null),
        transport?.Unpooled ?? http,
        Timeouts.Of(options.SilenceTimeout) / 2
    );

    // Whether any node was ever unusable. Until then, calls skip the lookup of their node.
    private volatile bool _hasSeenSilence;

    /// <summary>
    /// How long an attempt waits before its node is probed, and how long the node then has to respond. The two together
    /// make up the option <c>SilenceTimeout</c>.
    /// </summary>
    internal TimeSpan Interval { get; } = Timeouts.Of(options.SilenceTimeout) / 2;

    internal TimeProvider Time => _time;

    internal bool HasAlternative(Uri endpoint) => options.Endpoints.Any(other => other != endpoint);

    /// <summary>
    /// Whether this is the only endpoint, and leads to several nodes. Asking starts the probes for that.
    /// </summary>
    internal bool IsBalancer(Uri endpoint) => !HasAlternative(endpoint) && _balancer.Check(endpoint);

    internal void RecordReceived(Uri endpoint)
    {
        var node = NodeAt(endpoint);
        Volatile.Write(ref node.LastReceivedAt, _time.GetTimestamp());
        if (node.IsSuspect)
        {
            lock (_gate)
            {
                node.IsSuspect = false;
                node.IsSilent = false;
            }
        }
    }

    /// <summary>When bytes last came from a node; <see cref="long.MinValue"/> for never.</summary>
    internal long LastReceivedAt(Uri endpoint) => Volatile.Read(ref NodeAt(endpoint).LastReceivedAt);

    /// <summary>
    /// Whether new calls should avoid a node. Also probes an avoided node, so that its recovery is noticed.
    /// </summary>
    internal bool IsAvoided(Uri endpoint)
    {
        if (!_hasSeenSilence || NodeAt(endpoint) is not { IsUnusable: true } node)
        {
            return false;
        }

        Probe(node);
        return true;
    }

    /// <summary>
    /// Advances failure detection for a node at which an attempt has waited for at least one interval.
    /// </summary>
    /// <returns>Whether the node is silent or cut off, so that the attempt should be abandoned.</returns>
    internal bool Check(Uri endpoint)
    {
        var node = NodeAt(endpoint);
        Probe(node);
        if (node.IsUnusable)
        {
            return true;
        }

        if (SuspectIfInactive(node) is { } suspectedAt && !IsRecent(suspectedAt))
        {
            // The node has been suspect for a full interval.
            MarkSilentIfWitnessed(node, suspectedAt);
        }
        else if (IsAloneWithoutLeader(node))
        {
            node.IsCutOff = true;
        }

        if (node.IsUnusable)
        {
            _hasSeenSilence = true;
        }

        return node.IsUnusable;
    }

    /// <summary>Probes the other endpoints, and returns one that was last found ready and not slow.</summary>
    internal Uri? FindBetter(Uri slow)
    {
        foreach (var other in options.Endpoints.Where(other => other != slow).Select(NodeAt))
        {
            // Each result is used once, so that calls don't keep returning to a node that has failed since.
            if (Interlocked.Exchange(ref other.IsFit, false))
            {
                return other.Endpoint;
            }

            Probe(other);
        }

        return null;
    }

    /// <summary>Marks a suspect node as silent if another node has responded since its time was up.</summary>
    private void MarkSilentIfWitnessed(Node node, long suspectedAt)
    {
        var overdueAt = suspectedAt + (long)(Interval.TotalSeconds * _time.TimestampFrequency);

        // A slow witness hints at a slow network, so the suspect gets three times as long as the witness took.
        if (HasWitness(node, overdueAt, probe => _time.GetElapsedTime(probe.SentAt) >= probe.Duration * 3))
        {
            lock (_gate)
            {
                // Bytes may have arrived meanwhile and cleared the suspicion.
                node.IsSilent = node.IsSuspect;
            }
        }
    }

    /// <summary>Whether the node has just reported that it has no leader, while another node has one.</summary>
    private bool IsAloneWithoutLeader(Node node) =>
        node.Responded is { HasLeader: false } lastProbe
        && IsRecent(lastProbe.SentAt)
        && HasWitness(node, lastProbe.SentAt, static probe => probe.HasLeader);

    /// <summary>
    /// Makes a node suspect if nothing has come from it for an interval. Returns when it became suspect; null if it is
    /// not.
    /// </summary>
    private long? SuspectIfInactive(Node node)
    {
        lock (_gate)
        {
            if (!node.IsSuspect && !IsRecent(Volatile.Read(ref node.LastReceivedAt)))
            {
                node.SuspectedAt = _time.GetTimestamp();
                node.IsSuspect = true;
            }

            return node.IsSuspect ? node.SuspectedAt : null;
        }
    }

    /// <summary>
    /// Whether another node's probe, sent at or after <paramref name="since"/>, proves that the problem is at the
    /// suspect. Probes the nodes that have no such result.
    /// </summary>
    private bool HasWitness(Node suspect, long since, Func<ProbeResult, bool> proves)
    {
        var isProven = false;
        foreach (var witness in options.Endpoints.Where(other => other != suspect.Endpoint).Select(NodeAt))
        {
            if (witness.Responded is { } probe && probe.SentAt >= since)
            {
                isProven |= proves(probe);
            }
            else
            {
                Probe(witness, notBefore: since);
            }
        }

        return isProven;
    }

    /// <summary>Probes a node, unless a probe is in flight or one was sent within the interval.</summary>
    /// <param name="node">The node.</param>
    /// <param name="notBefore">A probe sent before this timestamp does not count as recent.</param>
    private void Probe(Node node, long notBefore = long.MinValue)
    {
        lock (_gate)
        {
            if (node.IsProbeInFlight || (IsRecent(node.ProbedAt) && node.ProbedAt >= notBefore))
            {
                return;
            }

            node.IsProbeInFlight = true;
            node.ProbedAt = _time.GetTimestamp();
        }

        // Both "Unsafe" calls below keep the caller's trace out of the probe. HasBlocked means that this client has
        // made blocking calls, which do their I/O on the caller's own thread.
        if (transport is { HasBlocked: true })
        {
            // Blocking calls and renewals must be able to abandon a silent node even while the thread pool is starved.
            var thread = new Thread(() => BlockingCalls.Run(() => ProbeAsync(node)))
            {
                IsBackground = true,
                Name = "RaftCluster probe",
            };
            thread.UnsafeStart();
            return;
        }

        _ = ThreadPool.UnsafeQueueUserWorkItem(probed => _ = ProbeAsync(probed), node, preferLocal: false);
    }

    private async Task<HttpResponseMessage> SendProbeAsync(
        HttpRequestMessage request,
        Uri endpoint,
        CancellationToken cancellation
    )
    {
        // Blocking I/O is enabled only on the probe's own thread, which Probe may have started.
        if (transport is null || !BlockingCalls.IsEnabled)
        {
            return await http.SendAsync(request, cancellation);
        }

        // The blocking transport needs an AttemptTimer, which reports to a monitor. The probe gets a monitor of its
        // own. Otherwise it would start further probes, and a proxy's error response would count as the node's.
        var unwatched = new NodeMonitor(options with { Endpoints = [endpoint] }, http);
        var limit = _probeTimeout + Interval;
        var limits = new AttemptLimits(Idle: limit, Total: limit, AbandonsSilentNode: false);
        using var timer = new AttemptTimer(unwatched, endpoint, limits, cancellation);
        return await transport.SendAsync(request, endpoint, timer);
    }

    private async Task ProbeAsync(Node node)
    {
        try
        {
            using var timeout = new CancellationTokenSource(_probeTimeout + Interval, _time);
            using var request = Requests.Message(_anonymous, HttpMethod.Get, node.Endpoint, ProbeTarget);
            using var response = await SendProbeAsync(request, node.Endpoint, timeout.Token);
            // A node that is not ready, or rejects the probe, is still alive. A 502 or 504 may come from a proxy in
            // front of a dead one.
            if (response.StatusCode is HttpStatusCode.BadGateway or HttpStatusCode.GatewayTimeout)
            {
                return;
            }

            await response.Content.LoadIntoBufferAsync(MaxProbeResponseLength, timeout.Token);
            var checks = await response.Content.ReadAsStringAsync(timeout.Token);
            // The response has a line "[-]name: reason" for each failed check.
            var hasLeader = !checks.Contains("[-]leader:", StringComparison.Ordinal);
            node.Responded = new ProbeResult(node.ProbedAt, _time.GetElapsedTime(node.ProbedAt), hasLeader);
            Volatile.Write(ref node.IsFit, response.IsSuccessStatusCode && !response.Headers.Contains("Raft-Slow"));
            // A node that has a leader again is no longer cut off.
            node.IsCutOff &= !hasLeader;
            RecordReceived(node.Endpoint);
        }
        catch (Exception)
        {
            // The probe got no response. The calls themselves will run into any other error and report it.
        }
        finally
        {
            lock (_gate)
            {
                node.IsProbeInFlight = false;
            }
        }
    }

    // Whether a timestamp is less than one interval ago. long.MinValue means never.
    private bool IsRecent(long timestamp) => timestamp != long.MinValue && _time.GetElapsedTime(timestamp) < Interval;

    private Node NodeAt(Uri endpoint) => _nodes.GetOrAdd(endpoint, static at => new Node(at));

    private sealed record ProbeResult(long SentAt, TimeSpan Duration, bool HasLeader);

    private sealed class Node(Uri endpoint)
    {
        internal long LastReceivedAt = long.MinValue;
        internal long ProbedAt = long.MinValue;
        internal long SuspectedAt;
        internal bool IsProbeInFlight;
        internal bool IsFit;

        // Nothing was received from it for an interval. It becomes silent only once a witness confirms that.
        internal volatile bool IsSuspect;
        internal volatile bool IsSilent;
        internal volatile bool IsCutOff;

        // The last probe that got a response; null for none.
        internal volatile ProbeResult? Responded;

        internal Uri Endpoint => endpoint;

        internal bool IsUnusable => IsSilent || IsCutOff;
    }
}
