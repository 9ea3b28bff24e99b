namespace RaftCluster.Client;

/// <summary>Spreads reads over the nodes that <see cref="ReadSurvey"/> has found ready.</summary>
internal sealed class ReadBalancer(ReadFrom from)
{
    private static readonly TimeSpan _latencyWindow = TimeSpan.FromMilliseconds(15);

    private readonly Lock _gate = new();
    private readonly Dictionary<Uri, Node> _ready = [];
    private volatile Node[] _eligible = [];
    private volatile bool _hasLostNode;

    internal int Count => _eligible.Length;

    /// <summary>Whether the next survey should come early.</summary>
    internal bool IsDegraded => _hasLostNode || Count == 0;

    /// <summary>The less busy of two random nodes; null if none is ready.</summary>
    internal Node? Choose()
    {
        var nodes = _eligible;
        if (nodes.Length < 2)
        {
            return nodes.FirstOrDefault();
        }

        var first = Random.Shared.Next(nodes.Length);
        var second = (first + Random.Shared.Next(1, nodes.Length)) % nodes.Length;
        return nodes[second].Reads < nodes[first].Reads ? nodes[second] : nodes[first];
    }

    /// <summary>Counts a read at its node until the attempt ends.</summary>
    internal async Task<Attempt> TrackAsync(Node node, Task<Attempt> sending)
    {
        Interlocked.Increment(ref node.Reads);
        try
        {
            var attempt = await sending;
            if (attempt is Attempt.Responded response && !HasRole(response.Headers))
            {
                Avoid(node.Address);
            }

            return attempt;
        }
        finally
        {
            Interlocked.Decrement(ref node.Reads);
        }
    }

    /// <summary>Sends no reads to a node until it has passed another probe.</summary>
    internal void Avoid(Uri address)
    {
        lock (_gate)
        {
            if (_ready.Remove(address))
            {
                _hasLostNode = true;
                Select();
            }
        }
    }

    /// <summary>Forgets the nodes that a new survey does not cover.</summary>
    internal void BeginSurvey(Uri[] addresses)
    {
        lock (_gate)
        {
            Array.ForEach([.. _ready.Keys.Except(addresses)], Avoid);
            _hasLostNode = false;
        }
    }

    internal void RecordReady(Uri address, bool isAdvertised, ResponseHeaders shown, TimeSpan roundTrip)
    {
        if (!HasRole(shown))
        {
            Avoid(address);
            return;
        }

        lock (_gate)
        {
            var node = _ready[address] = _ready.GetValueOrDefault(address) ?? new Node(address);
            node.Id = shown.Node ?? address.AbsoluteUri;
            node.IsAdvertised = isAdvertised;

            // One slow survey may be a pause of either process, so it takes two to make a node far.
            node.RoundTrip = roundTrip < node.LastRoundTrip ? roundTrip : node.LastRoundTrip;
            node.LastRoundTrip = roundTrip;
            Select();
        }
    }

    private bool HasRole(ResponseHeaders shown) => from is not ReadFrom.Leader || shown.Node == shown.Leader;

    private void Select()
    {
        if (from is ReadFrom.Listed || _ready.Count == 0)
        {
            _eligible = [.. _ready.Values];
            return;
        }

        // A node with two addresses gets one share. The one that it does not advertise may be a load balancer's.
        var limit = _ready.Values.Min(static node => node.RoundTrip) + _latencyWindow;
        _eligible =
        [
            .. _ready
                .Values.Where(node => node.RoundTrip <= limit)
                .OrderByDescending(static node => node.IsAdvertised)
                .DistinctBy(static node => node.Id),
        ];
    }

    internal sealed class Node(Uri address)
    {
        internal int Reads;
        internal string? Id;
        internal bool IsAdvertised;
        internal TimeSpan RoundTrip;
        internal TimeSpan LastRoundTrip = TimeSpan.MaxValue;

        internal Uri Address => address;
    }
}
