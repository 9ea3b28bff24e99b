namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// What the nodes of one run did, held against Raft's promises, and the lines that explain a failure.
/// </summary>
/// <param name="clock">The time since the run began.</param>
internal sealed class History(Func<TimeSpan> clock)
{
    private const int LinesShown = 120;

    private readonly Lock _gate = new();
    private readonly Dictionary<long, int> _leaders = [];
    private readonly Dictionary<long, long> _committed = [];
    private readonly List<string> _lines = [];

    /// <summary>The first broken promise; null for none.</summary>
    public string? Violation { get; private set; }

    /// <summary>The last index that any node has committed: a read that begins now must see it.</summary>
    public long Committed { get; private set; }

    /// <summary>Whether a leader stepped down in its own term, for want of a majority.</summary>
    public bool HasLostQuorum { get; set; }

    /// <summary>All that was noted, in order.</summary>
    public IReadOnlyList<string> Lines => _lines;

    public static string NameOf(int node) => $"n{node + 1}";

    public static int NumberOf(string name) => name[1] - '1';

    public void Note(string line)
    {
        lock (_gate)
        {
            if (Violation is null)
            {
                _lines.Add($"{clock().TotalMilliseconds, 8:0} {line}");
            }
        }
    }

    /// <summary>A promise must hold.</summary>
    public void Require(bool holds, string otherwise)
    {
        lock (_gate)
        {
            Violation ??= holds ? null : otherwise;
        }
    }

    /// <summary>One leader a term.</summary>
    public void Elected(int node, long term)
    {
        lock (_gate)
        {
            Note($"{NameOf(node)} leads in term {term}");
            _leaders.TryAdd(term, node);
            Require(_leaders[term] == node, $"term {term} has two leaders");
        }
    }

    /// <summary>One entry an index.</summary>
    public void Commit(long index, long term)
    {
        lock (_gate)
        {
            _committed.TryAdd(index, term);
            Committed = Math.Max(Committed, index);
            if (_committed[index] != term)
            {
                Require(false, $"index {index} is committed with entries of the terms {_committed[index]} and {term}");
            }
        }
    }

    /// <summary>Fresh reads.</summary>
    /// <param name="node">Who answers.</param>
    /// <param name="before"><see cref="Committed"/> when the read began.</param>
    /// <param name="index">Its read index.</param>
    public void Read(int node, long before, long index) =>
        Require(index >= before, $"{NameOf(node)} reads at index {index}, after {before} was committed");

    /// <summary>The violation with the last lines before it; null for none.</summary>
    public string? Report(int seed)
    {
        lock (_gate)
        {
            return Violation is null
                ? null
                : $"seed {seed}: {Violation}\n{string.Join('\n', _lines.TakeLast(LinesShown))}";
        }
    }
}
