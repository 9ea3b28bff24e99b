namespace RaftCluster.Node.Leaderless;

/// <summary>The names of the notes that other classes than <see cref="LocalCopy"/> read and write.</summary>
internal static class FolderNotes
{
    /// <summary>Of <see cref="AttemptLog"/>.</summary>
    public static readonly byte[] Repeats = "repeats"u8.ToArray();

    /// <summary>Of <see cref="GivenUpRows"/>.</summary>
    public static readonly byte[] Losses = "losses"u8.ToArray();

    /// <summary>Of <see cref="IsolatedWrites"/>.</summary>
    public static readonly byte[] Isolated = "isolated"u8.ToArray();

    /// <summary>Of <see cref="FolderGuard"/>.</summary>
    public static readonly byte[] Recovered = "recovered"u8.ToArray();
}
