using System.Collections.Concurrent;
using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// Tells a silent node from a slow one, for all calls of a client. A node is silent when it leaves a probe unanswered
/// while another node answers one. So a slow link, or a pause of this process, makes no node silent.
/// </summary>
/// <remarks>It has no timer: attempts that wait drive it, so an idle client and a quick call send no probe.</remarks>
internal sealed class NodeMonitor(RaftClusterOptions options, HttpMessageInvoker http)
{
    private static readonly TimeSpan _probeTimeout = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<Uri, Node> _nodes = new();
    private readonly TimeProvider _time = options.Time;
    private readonly Lock _gate = new();
    private volatile bool _hasSeenSilence;

    /// <summary>How long an attempt waits before its node is probed, and how long the probe may take.</summary>
    internal TimeSpan Interval { get; } = Patiences.Of(options.SilenceTimeout) / 2;

    internal TimeProvider Time => _time;

    /// <summary>Whether a call could go to another node.</summary>
    internal bool HasAlternative(Uri endpoint) => options.Endpoints.Any(other => other != endpoint);

    /// <summary>Bytes came from a node.</summary>
    internal void Heard(Uri endpoint)
    {
        var node = NodeAt(endpoint);
        Volatile.Write(ref node.HeardAt, _time.GetTimestamp());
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
    internal long HeardAt(Uri endpoint) => Volatile.Read(ref NodeAt(endpoint).HeardAt);

    /// <summary>Whether new calls are to avoid a node. Asking probes it, so that its return is noticed.</summary>
    internal bool IsAvoided(Uri endpoint)
    {
        if (!_hasSeenSilence || NodeAt(endpoint) is not { IsSilent: true } node)
        {
            return false;
        }

        Probe(node, unlessSince: null);
        return true;
    }

    /// <summary>Takes the next step in judging a node at which an attempt has waited for an interval or more.</summary>
    /// <returns>Whether the node is silent.</returns>
    internal bool Check(Uri endpoint)
    {
        var node = NodeAt(endpoint);
        long suspectedAt;
        lock (_gate)
        {
            if (!node.IsSuspect)
            {
                if (IsRecent(Volatile.Read(ref node.HeardAt)))
                {
                    return false;
                }

                node.SuspectedAt = _time.GetTimestamp();
                node.IsSuspect = true;
            }

            suspectedAt = node.SuspectedAt;
        }

        Probe(node, unlessSince: null);
        if (!node.IsSilent && !IsRecent(suspectedAt))
        {
            AskWitnesses(node, suspectedAt + (long)(Interval.TotalSeconds * _time.TimestampFrequency));
        }

        return node.IsSilent;
    }

    /// <summary>Only a probe that began after the suspect's was overdue shows that this side is not at fault.</summary>
    private void AskWitnesses(Node suspect, long overdueAt)
    {
        foreach (var endpoint in options.Endpoints.Where(other => other != suspect.Endpoint))
        {
            var witness = NodeAt(endpoint);
            if (witness.Answered is not { } probe || probe.SentAt < overdueAt)
            {
                Probe(witness, unlessSince: overdueAt);
            }
            else if (_time.GetElapsedTime(probe.SentAt) >= probe.Duration * 3)
            {
                // The slower the witness was, the longer the suspect has had.
                lock (_gate)
                {
                    suspect.IsSilent = suspect.IsSuspect;
                    _hasSeenSilence = true;
                }
            }
        }
    }

    /// <summary>Sends one probe at a time, and one in an interval.</summary>
    /// <param name="node">The node.</param>
    /// <param name="unlessSince">A probe from before this time does not count as the interval's.</param>
    private void Probe(Node node, long? unlessSince)
    {
        lock (_gate)
        {
            if (node.IsProbed || (IsRecent(node.ProbedAt) && node.ProbedAt >= (unlessSince ?? long.MinValue)))
            {
                return;
            }

            node.IsProbed = true;
            node.ProbedAt = _time.GetTimestamp();
        }

        // The probe belongs to no caller's trace or synchronization context.
        _ = ThreadPool.UnsafeQueueUserWorkItem(probed => _ = ProbeAsync(probed), node, preferLocal: false);
    }

    private async Task ProbeAsync(Node node)
    {
        try
        {
            using var timeout = new CancellationTokenSource(_probeTimeout + Interval, _time);
            using var request = Requests.Message(options, HttpMethod.Get, node.Endpoint, "/livez");
            // Any response will do: a node that rejects the probe is there.
            using var response = await http.SendAsync(request, timeout.Token);
            if (response.StatusCode is not (HttpStatusCode.BadGateway or HttpStatusCode.GatewayTimeout))
            {
                node.Answered = new AnsweredProbe(node.ProbedAt, _time.GetElapsedTime(node.ProbedAt));
                Heard(node.Endpoint);
            }
        }
        catch (Exception)
        {
            // The node has said nothing. Whatever else went wrong, the calls themselves meet it and report it.
        }
        finally
        {
            lock (_gate)
            {
                node.IsProbed = false;
            }
        }
    }

    private bool IsRecent(long timestamp) => timestamp != long.MinValue && _time.GetElapsedTime(timestamp) < Interval;

    private Node NodeAt(Uri endpoint) => _nodes.GetOrAdd(endpoint, static at => new Node(at));

    private sealed record AnsweredProbe(long SentAt, TimeSpan Duration);

    private sealed class Node(Uri endpoint)
    {
        internal long HeardAt = long.MinValue;
        internal long ProbedAt = long.MinValue;
        internal long SuspectedAt;
        internal bool IsProbed;
        internal volatile bool IsSuspect;
        internal volatile bool IsSilent;
        internal volatile AnsweredProbe? Answered;

        internal Uri Endpoint => endpoint;
    }
}
