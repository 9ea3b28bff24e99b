namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A term and an index of the log; both are 0 for none.</summary>
internal readonly record struct LogMark(long Term, long Index)
{
    /// <summary>Whether a log that ends here lacks the other entry, by the rule that voters use.</summary>
    public bool IsBefore(LogMark other) => Term < other.Term || (Term == other.Term && Index < other.Index);

    /// <summary>The later term and the later index of two marks.</summary>
    public LogMark Join(LogMark other) => new(Math.Max(Term, other.Term), Math.Max(Index, other.Index));
}

/// <summary>
/// What a node tells another one on each new connection, so that the receiver can detect that its folder was rolled
/// back to an old copy.
/// </summary>
/// <param name="Committed">An entry that is committed.</param>
/// <param name="Seen">
/// The latest term in which the sender saw the receiver, and the last committed index that the receiver had.
/// </param>
internal readonly record struct LogReport(LogMark Committed, LogMark Seen);
