using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>The ways between nodes: each pair has its own delay, and each direction can be cut.</summary>
internal sealed class Network
{
    private readonly TimeSpan[,] _delays;
    private readonly bool[,] _cuts;
    private readonly TimeSpan _timeout;
    private readonly Random _disturbances;

    /// <summary>
    /// Draws the delays: near pairs and far ones, up to a round trip of a third of the election timeout.
    /// </summary>
    public Network(int nodes, TimeSpan timeout, Random random)
    {
        (Nodes, _delays, _cuts) = (nodes, new TimeSpan[nodes, nodes], new bool[nodes, nodes]);
        foreach (var (from, to) in Ways.Where(way => way.From < way.To))
        {
            var delay = timeout / (random.Next(2) == 0 ? 100 : 6) * (0.5 + (random.NextDouble() / 2));
            _delays[from, to] = _delays[to, from] = delay;
        }

        (_timeout, _disturbances) = (timeout, new Random(random.Next()));
        IsRough = _disturbances.Next(2) == 0;
    }

    public int Nodes { get; }

    /// <summary>Whether <see cref="Disturb"/> delays and loses messages.</summary>
    public bool IsRough { get; set; }

    private IEnumerable<(int From, int To)> Ways =>
        from one in Enumerable.Range(0, Nodes)
        from other in Enumerable.Range(0, Nodes)
        select (one, other);

    public TimeSpan Delay(int from, int to) => _delays[from, to];

    /// <summary>
    /// Draws what else happens to an append or its reply. On a rough network some come late, and so after later ones,
    /// and a few are lost.
    /// </summary>
    /// <param name="bytes">The bytes of its entries. Large ones take their time on every network.</param>
    /// <returns>The additional delay; null if it is lost.</returns>
    public TimeSpan? Disturb(long bytes)
    {
        lock (_disturbances)
        {
            var transfer = bytes > AppendWindow.SmallBytes ? _timeout / 4 : TimeSpan.Zero;
            return (IsRough ? _disturbances.Next(200) : int.MaxValue) switch
            {
                0 => null,
                < 20 => transfer + (_timeout * _disturbances.NextDouble()),
                _ => transfer,
            };
        }
    }

    public bool IsCut(int from, int to) => _cuts[from, to];

    /// <summary>Whether two nodes can ask and answer each other.</summary>
    public bool Connects(int one, int other) => !_cuts[one, other] && !_cuts[other, one];

    public void Cut(int from, int to) => _cuts[from, to] = from != to;

    public void Isolate(int node)
    {
        for (var other = 0; other < Nodes; other++)
        {
            Cut(node, other);
            Cut(other, node);
        }
    }

    /// <summary>Heals the ways among these nodes, and no others.</summary>
    public void Heal(IReadOnlyCollection<int> nodes)
    {
        foreach (var (from, to) in Ways.Where(way => nodes.Contains(way.From) && nodes.Contains(way.To)))
        {
            _cuts[from, to] = false;
        }
    }

    public override string ToString() =>
        string.Join(
            ", ",
            Ways.Where(way => way.From < way.To)
                .Select(way =>
                    $"{History.NameOf(way.From)}-{History.NameOf(way.To)} {Delay(way.From, way.To).TotalMilliseconds:0} ms"
                )
        );
}
