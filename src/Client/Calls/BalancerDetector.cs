namespace RaftCluster.Client;

/// <summary>
/// Finds out whether a client's only endpoint is a load balancer: it is once two different nodes have responded to
/// probes. Only then can another request escape a frozen node. At a single node it would only add load.
/// </summary>
internal sealed class BalancerDetector(RaftClusterOptions anonymous, HttpMessageInvoker unpooled, TimeSpan interval)
{
    /// <summary>Round robin passes three probes to two healthy nodes, even if one node is frozen.</summary>
    private const int ProbesPerRound = 3;

    private const int MaxIntervalsBetweenRounds = 16;

    private static readonly TimeSpan _probeTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private string? _firstNode;
    private volatile bool _isBalancer;
    private long _probedAt;
    private int _rounds;

    /// <summary>Whether the endpoint is known to be a balancer. If not, it is probed, less and less often.</summary>
    internal bool Check(Uri endpoint)
    {
        lock (_gate)
        {
            if (_isBalancer || (_rounds > 0 && anonymous.Time.GetElapsedTime(_probedAt) < interval * _rounds))
            {
                return _isBalancer;
            }

            _probedAt = anonymous.Time.GetTimestamp();
            _rounds = Math.Min(_rounds + 1, MaxIntervalsBetweenRounds);
        }

        for (var probes = 0; probes < ProbesPerRound; probes++)
        {
            // "Unsafe" keeps the caller's trace out of the probe.
            _ = ThreadPool.UnsafeQueueUserWorkItem(at => _ = ProbeAsync(at), endpoint, preferLocal: false);
        }

        return false;
    }

    private async Task ProbeAsync(Uri endpoint)
    {
        try
        {
            using var timeout = new CancellationTokenSource(_probeTimeout, anonymous.Time);
            using var request = Requests.Message(anonymous, HttpMethod.Get, endpoint, NodeProber.Target);
            using var response = await unpooled.SendAsync(request, timeout.Token);
            var node = response.Headers.TryGetValues("Raft-Node", out var names) ? names.First() : null;
            lock (_gate)
            {
                _firstNode ??= node;
                _isBalancer |= node is not null && node != _firstNode;
            }
        }
        catch (Exception)
        {
            // The probe proves nothing. The calls themselves report any error.
        }
    }
}
