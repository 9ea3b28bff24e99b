using RaftCluster.Node.Api;
using RaftCluster.Node.Configuration;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consistency;
using RaftCluster.Node.Leaderless;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary>What a request asks of the copies of a table without a leader.</summary>
/// <param name="first">The first header or parameter that does, as it was stated.</param>
internal sealed class CopyTerms(string first)
{
    private int? _w;
    private int? _r;
    private bool? _sloppy;

    /// <summary>The first header or parameter that asks for something, as it was stated.</summary>
    public string First => first;

    /// <summary>The context of the versions that a write replaces; null when it does not say.</summary>
    public string? Resolve { get; private set; }

    /// <summary>Takes a term.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public Problem? Set(RequestTerm term, string name, string value)
    {
        switch (term)
        {
            case RequestTerm.Resolve:
                Resolve = value;
                return null;
            case RequestTerm.Sloppy:
                _sloppy = value is "true" or "";
                return _sloppy == true || value == "false" ? null : Problem.Malformed(name, $"{name} is 'true' or 'false', not '{value}'");
            default:
                var count = CountOf(value);
                (_w, _r) = term == RequestTerm.W ? (count, _r) : (_w, count);
                return count is null ? Problem.Malformed(name, $"{name} is a number of copies, from 1 on, or 'majority' or 'all', not '{value}'") : null;
        }
    }

    /// <summary>Reads the terms of a read.</summary>
    /// <returns>What is wrong with them; null when nothing is.</returns>
    public static Problem? OfRead(Call call, Table table, out RowTerms asked)
    {
        var (terms, copies) = (call.Terms, call.Terms.Copies);
        // A request that asks for freshness by name gets it, whatever the table says.
        var isStrict = copies?._r is null && terms.States(RequestTerm.Consistency) && terms.Consistency == ReadConsistency.Linearizable;
        asked = new RowTerms(
            R: copies?._r ?? (isStrict ? AtLeastMajority(call, table.Definition.Leaderless!.R) : terms.Consistency == ReadConsistency.Local ? 1 : null),
            Sloppy: copies?._sloppy ?? (isStrict ? false : null),
            N: TakeN(call));
        return terms.IfMatch is not null ? NoCondition(HeaderNames.IfMatch)
            : copies?._w is not null ? Problem.Malformed("w", "w is how many disks must have a write; of a read it is r")
            : copies?.Resolve is not null ? Problem.Malformed(HeaderNames.Resolve, "Raft-Resolve goes with a write, which replaces what its context shows")
            : null;
    }

    /// <summary>Reads the terms of a write.</summary>
    /// <returns>What is wrong with them; null when nothing is.</returns>
    public static Problem? OfWrite(Call call, Table table, out RowTerms asked)
    {
        var (terms, copies) = (call.Terms, call.Terms.Copies);
        var isStrict = copies?._w is null && terms.States(RequestTerm.Durability);
        asked = new RowTerms(
            W: !isStrict ? copies?._w : terms.Durability == Durability.All ? RowTerms.All : AtLeastMajority(call, table.Definition.Leaderless!.W),
            Sloppy: copies?._sloppy ?? (isStrict ? false : null),
            N: TakeN(call));
        return DeleteRange.Conditions(terms) is { } header ? NoCondition(header)
            : !terms.Fences.IsEmpty ? Problem.Malformed(
                HeaderNames.Fence, "Raft-Fence is of tables with a leader: without one, nobody can tell whether a lock is still held; nothing was done")
            : terms.Durability == Durability.Leader ? Problem.Malformed(
                HeaderNames.Durability, "this table has no leader: w=1 answers when one disk has the write; nothing was done")
            : copies?._r is not null ? Problem.Malformed("r", "r is how many copies must answer a read; of a write it is w")
            : null;
    }

    /// <summary>Reads how long a row is to be there.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static Problem? ReadTtl(Call call, out long milliseconds)
    {
        var (ttl, time) = (call.Query.Take("ttl"), TimeSpan.Zero);
        var isSound = ttl is null || (Duration.TryParse(ttl, out time) && time >= TimeSpan.FromMilliseconds(100) && time <= TimeSpan.FromDays(365));
        milliseconds = (long)time.TotalMilliseconds;
        return call.Query.Take("lease") is not null ? Problem.Malformed("lease", "lease is of tables with a leader; here a row goes by itself after ttl, as in ttl=30m")
            : isSound ? null
            : Problem.Malformed("ttl", $"ttl is a time from 100ms to 365d, as 30m, not '{ttl}'");
    }

    private static int? CountOf(string value) => value switch
    {
        "all" => RowTerms.All,
        "majority" or "quorum" => RowTerms.Majority,
        _ => (int?)Numbers.Read(value, 1, int.MaxValue),
    };

    private static int? TakeN(Call call) => call.Query.Take("n") is { } n ? CountOf(n) ?? 0 : null;

    /// <summary>A majority, unless the table's own number is more.</summary>
    private static int? AtLeastMajority(Call call, int? own) => own <= call.Api.Leaderless!.Copies / 2 ? RowTerms.Majority : null;

    private static Problem NoCondition(string header) => Problem.Malformed(
        header,
        $"{header} can't hold in a table without a leader, where two writes may happen at once: use a table with a leader for it, "
        + "or \"conflicts\":\"record\" and Raft-Resolve; nothing was done");
}
