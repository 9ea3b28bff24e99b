namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// What the nodes of one run did, held against Raft's promises, and the lines that explain a failure.
/// </summary>
/// <param name="clock">The time since the run began.</param>
/// <param name="voters">How many voters the run begins with.</param>
internal sealed class History(Func<TimeSpan> clock, int voters)
{
    private const int LinesShown = 120;

    private readonly Lock _gate = new();
    private readonly Dictionary<long, int> _leaders = [];
    private readonly Dictionary<long, long> _committed = [];
    private readonly List<string> _lines = [];

    // The last index that each term's leader has committed.
    private readonly Dictionary<long, long> _leaderCommits = [];

    // How far each follower has stored each term's leader's log, and the number of its last reply that counts.
    private readonly Dictionary<(int Node, long Term), long> _stored = [];
    private readonly Dictionary<int, long> _lastReplies = [];

    // When each follower last sent its term for a read index, in the same numbering.
    private readonly Dictionary<int, long> _lastTerms = [];
    private long _replies;

    /// <summary>The first broken promise; null for none.</summary>
    public string? Violation { get; private set; }

    /// <summary>The last index that any node has committed: a read that begins now must see it.</summary>
    public long Committed { get; private set; }

    /// <summary>Whether a leader stepped down in its own term, for want of a majority.</summary>
    public bool HasLostQuorum { get; set; }

    /// <summary>Whether a follower's term has confirmed a leader, without a round.</summary>
    public bool HasConfirmedByTerm { get; set; }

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

    /// <summary>A follower gives a reply that counts, and has the log up to an index; 0 if it rejects.</summary>
    public void Follows(int node, long term, long stored)
    {
        lock (_gate)
        {
            _stored[(node, term)] = Math.Max(stored, _stored.GetValueOrDefault((node, term)));
            _lastReplies[node] = ++_replies;
        }
    }

    /// <summary>A follower sends its term. That counts like a reply, but only for its own reads.</summary>
    public void SendsTerm(int node)
    {
        lock (_gate)
        {
            _lastTerms[node] = ++_replies;
        }
    }

    /// <summary>A leader commits only what a majority has stored.</summary>
    public void LeaderCommits(long term, long index)
    {
        lock (_gate)
        {
            _leaderCommits[term] = Math.Max(index, _leaderCommits.GetValueOrDefault(term));
            var followers = _stored.Count(stored => stored.Key.Term == term && stored.Value >= index);
            Require(followers >= voters / 2, $"index {index} of term {term} is committed with {followers} followers");
        }
    }

    /// <summary>A new leader has all that the leaders of earlier terms have committed.</summary>
    /// <remarks><paramref name="has"/> says whether it has the entry of an index and a term.</remarks>
    public void RequireComplete(int node, long term, Func<long, long, bool> has)
    {
        KeyValuePair<long, long>[] earlier;
        lock (_gate)
        {
            earlier = [.. _leaderCommits.Where(commit => commit.Key < term)];
        }

        foreach (var (itsTerm, index) in earlier)
        {
            Require(
                has(index, itsTerm),
                $"{NameOf(node)} leads in term {term} without the committed entry {index} of term {itsTerm}"
            );
        }
    }

    /// <summary>The moment at which a read begins.</summary>
    public (long Committed, long Replies) BeginRead()
    {
        lock (_gate)
        {
            return (Committed, _replies);
        }
    }

    /// <summary>Fresh reads, which a majority has confirmed after they began.</summary>
    /// <param name="node">Who answers.</param>
    /// <param name="began">The result of <see cref="BeginRead"/>.</param>
    /// <param name="index">Its read index.</param>
    public void Read(int node, (long Committed, long Replies) began, long index)
    {
        lock (_gate)
        {
            var followers = _lastReplies
                .Concat(_lastTerms.Where(sent => sent.Key == node))
                .Where(last => last.Value > began.Replies)
                .DistinctBy(last => last.Key)
                .Count();
            Require(followers >= voters / 2, $"{NameOf(node)} reads after the replies of {followers} followers");
            Require(
                index >= began.Committed,
                $"{NameOf(node)} reads at index {index}, after {began.Committed} was committed"
            );
        }
    }

    /// <summary>The violation, with all faults and the last other lines before it; null for none.</summary>
    public string? Report(int seed)
    {
        lock (_gate)
        {
            var shown = _lines.Where(
                (line, at) => at >= _lines.Count - LinesShown || line.Contains(" * ", StringComparison.Ordinal)
            );
            return Violation is null ? null : $"seed {seed}: {Violation}\n{string.Join('\n', shown)}";
        }
    }
}
