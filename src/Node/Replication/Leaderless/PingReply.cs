namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// A replica's response to <see cref="CopyQuestion.Ping"/>: <c>time:i64, [1 if it has undelivered rows]</c>.
/// </summary>
/// <param name="Time">Its clock, in microseconds since 1970.</param>
/// <param name="OwesRows">Whether it is a learner that has yet to deliver its rows.</param>
internal readonly record struct PingReply(long Time, bool OwesRows)
{
    /// <summary>Reads a response.</summary>
    public static PingReply Of(CopyAnswer answer) =>
        new(BitConverter.ToInt64(answer.Record.Span), answer.Record.Span[sizeof(long)..] is [1, ..]);

    /// <summary>Writes the response. Older versions read the time alone.</summary>
    public CopyAnswer ToAnswer() =>
        CopyAnswer.Tell(OwesRows ? [.. BitConverter.GetBytes(Time), 1] : BitConverter.GetBytes(Time));
}
