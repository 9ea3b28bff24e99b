using System.Collections.Concurrent;

namespace RaftCluster.Client;

/// <summary>
/// The client's failure detector, shared by all calls. It distinguishes an unresponsive node from a slow one: a node is
/// unresponsive if it fails to respond to a probe while another node does respond. That other node is called its
/// witness here. So a slow link or a pause of this process marks no node. A node that has no leader while another has
/// one is partitioned, and is avoided too, because a wait on it would never end.
/// </summary>
/// <remarks>
/// The monitor has no timer. Waiting attempts drive it, so an idle client or a quick call sends no probes.
/// A question about a node may start a probe in the background, whose result serves a later question.
/// <para>
/// Example with an interval of 1 s: an attempt has received nothing from node A for 1 s, so A is probed, and becomes
/// suspect. At 2 s it is still quiet, so node B is probed. If B responds in 10 ms, A is unresponsive from 2.03 s on.
/// </para>
/// </remarks>
internal sealed class NodeMonitor(RaftClusterOptions options, HttpMessageInvoker http, Transport? transport = null)
{
    private readonly ConcurrentDictionary<Uri, Node> _nodes = new();
    private readonly TimeProvider _time = options.Time;
    private readonly Lock _gate = new();
    private readonly NodeProber _prober = new(options, http, transport);

    private readonly BalancerDetector _balancer = new(
        options.WithOnlyToken(null),
        transport?.Unpooled ?? http,
        Timeouts.Of(options.SilenceTimeout) / 2
    );

    // Whether any node was ever unusable. Until then, calls skip the lookup of their node.
    private volatile bool _hasSeenFailure;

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
        if (node.Liveness != Liveness.Alive)
        {
            lock (_gate)
            {
                node.Liveness = Liveness.Alive;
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
        if (!_hasSeenFailure || NodeAt(endpoint) is not { IsUnusable: true } node)
        {
            return false;
        }

        Probe(node);
        return true;
    }

    /// <summary>
    /// Advances failure detection for a node at which an attempt has waited for at least one interval.
    /// </summary>
    /// <returns>Whether the node is unresponsive or partitioned, so that the attempt should be abandoned.</returns>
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
            MarkUnresponsiveIfWitnessed(node, suspectedAt);
        }
        else
        {
            MarkPartitionedIfWitnessed(node);
        }

        if (node.IsUnusable)
        {
            _hasSeenFailure = true;
        }

        return node.IsUnusable;
    }

    /// <summary>Probes the other endpoints, and returns one whose last probe found it ready and not slow.</summary>
    internal Uri? FindBetter(Uri slow)
    {
        foreach (var other in options.Endpoints.Where(other => other != slow).Select(NodeAt))
        {
            // Each result is used once, so that calls don't keep returning to a node that has failed since.
            lock (_gate)
            {
                if (other.MayReplaceSlowNode)
                {
                    other.MayReplaceSlowNode = false;
                    return other.Endpoint;
                }
            }

            Probe(other);
        }

        return null;
    }

    /// <summary>Marks a suspect node as unresponsive if another node has responded since its time was up.</summary>
    private void MarkUnresponsiveIfWitnessed(Node node, long suspectedAt)
    {
        var overdueAt = suspectedAt + (long)(Interval.TotalSeconds * _time.TimestampFrequency);

        // A slow witness hints at a slow network, so the suspect gets three times as long as the witness took.
        if (SeekWitness(node, overdueAt, probe => _time.GetElapsedTime(probe.SentAt) >= probe.Duration * 3))
        {
            lock (_gate)
            {
                // Bytes may have arrived meanwhile and cleared the suspicion.
                if (node.Liveness == Liveness.Suspect)
                {
                    node.Liveness = Liveness.Unresponsive;
                }
            }
        }
    }

    /// <summary>Marks a node as partitioned if it has just reported no leader, while another node has one.</summary>
    private void MarkPartitionedIfWitnessed(Node node)
    {
        if (
            node.LastResponse is { HasLeader: false } last
            && IsRecent(last.SentAt)
            && SeekWitness(node, last.SentAt, static probe => probe.HasLeader)
        )
        {
            lock (_gate)
            {
                node.IsPartitioned = true;
            }
        }
    }

    /// <summary>
    /// Makes a node suspect if nothing has come from it for an interval. Returns when it became suspect; null if it is
    /// not.
    /// </summary>
    private long? SuspectIfInactive(Node node)
    {
        lock (_gate)
        {
            if (node.Liveness == Liveness.Alive && !IsRecent(Volatile.Read(ref node.LastReceivedAt)))
            {
                node.SuspectedAt = _time.GetTimestamp();
                node.Liveness = Liveness.Suspect;
            }

            return node.Liveness == Liveness.Alive ? null : node.SuspectedAt;
        }
    }

    /// <summary>
    /// Whether another node's probe, sent at or after <paramref name="since"/>, proves that the problem is at the
    /// suspect. Probes the nodes that have no such result.
    /// </summary>
    private bool SeekWitness(Node suspect, long since, Func<ProbeResult, bool> proves)
    {
        var isProven = false;
        foreach (var witness in options.Endpoints.Where(other => other != suspect.Endpoint).Select(NodeAt))
        {
            if (witness.LastResponse is { } probe && probe.SentAt >= since)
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

        _prober.Start(node.Endpoint, readiness => RecordProbe(node, readiness));
    }

    private void RecordProbe(Node node, NodeProber.Readiness? readiness)
    {
        lock (_gate)
        {
            node.IsProbeInFlight = false;
            node.MayReplaceSlowNode = readiness is { IsHealthy: true };
            if (readiness is { HasLeader: var hasLeader })
            {
                node.LastResponse = new ProbeResult(node.ProbedAt, _time.GetElapsedTime(node.ProbedAt), hasLeader);
                // A node that has a leader again is no longer partitioned.
                node.IsPartitioned &= !hasLeader;
                RecordReceived(node.Endpoint);
            }
        }
    }

    // Whether a timestamp is less than one interval ago. long.MinValue means never.
    private bool IsRecent(long timestamp) => timestamp != long.MinValue && _time.GetElapsedTime(timestamp) < Interval;

    private Node NodeAt(Uri endpoint) => _nodes.GetOrAdd(endpoint, static at => new Node(at));

    private sealed record ProbeResult(long SentAt, TimeSpan Duration, bool HasLeader);

    private enum Liveness
    {
        Alive,

        /// <summary>Nothing was received from it for an interval, but no witness has confirmed a failure.</summary>
        Suspect,
        Unresponsive,
    }

    /// <summary>
    /// What is known of a node. Every response sets <see cref="LastReceivedAt"/>, so that takes no lock. All other
    /// fields are written under the lock, and the volatile ones are also read without it.
    /// </summary>
    private sealed class Node(Uri endpoint)
    {
        internal long LastReceivedAt = long.MinValue;
        internal long ProbedAt = long.MinValue;
        internal long SuspectedAt;
        internal bool IsProbeInFlight;

        // Whether the last probe found it healthy, and FindBetter has not returned it since.
        internal bool MayReplaceSlowNode;

        internal volatile Liveness Liveness;
        internal volatile bool IsPartitioned;

        // The last probe that got a response; null for none.
        internal volatile ProbeResult? LastResponse;

        internal Uri Endpoint => endpoint;

        internal bool IsUnusable => Liveness == Liveness.Unresponsive || IsPartitioned;
    }
}
