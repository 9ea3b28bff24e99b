namespace RaftCluster.Chaos.Regions;

/// <summary>What a client reports to its application.</summary>
internal enum Told
{
    Done,
    Rejected,
    Unknown,
}

/// <summary>An attempt that a site has answered with success, whether or not the client got that response.</summary>
/// <param name="Site">The site.</param>
/// <param name="Sum">The counter's value in the response.</param>
/// <param name="IsReplay">Whether the response was the stored outcome of an earlier attempt.</param>
internal sealed record Success(string Site, int Sum, bool IsReplay);

/// <summary>One addition of 1 to a counter of its own, with all its attempts.</summary>
internal sealed record Addition(string Table, string Key, Told Told, IReadOnlyList<Success> Successes)
{
    /// <summary>Whether the counter's final value agrees with what the client was told.</summary>
    /// <remarks>Two homes that each count 1 leave 1, so only the responses show that.</remarks>
    public bool IsRight(int sum) =>
        Successes.Count(success => !success.IsReplay) <= 1
        && Successes.All(success => success.Sum == 1)
        && Told switch
        {
            Told.Done => sum == 1,
            Told.Rejected => sum == 0,
            _ => sum == 1 || (sum == 0 && Successes.Count == 0),
        };

    public override string ToString() => $"{Table}/{Key}, reported as {Told} after [{string.Join(", ", Successes)}]";
}
