namespace RaftCluster.Client;

/// <summary>
/// The session of one user, for a program that serves many with one client. Pass it in <see cref="ReadOptions"/> and
/// <see cref="WriteOptions"/>, to the client of any linked site. Those calls then see all that the session has written
/// and read. It is thread-safe.
/// </summary>
/// <remarks>If a cluster rejects the token, as after a restore, the call starts a new session.</remarks>
public sealed class ClientSession
{
    /// <summary>Starts or continues a session.</summary>
    /// <param name="token">An earlier <see cref="Token"/>, as from a cookie; null or empty for a new session.</param>
    /// <exception cref="ArgumentException">It has a character that a header can't carry.</exception>
    public ClientSession(string? token = null) => Tracker.Token = HeaderText.OrNone(token, "The session token");

    /// <summary>Its newest token; null before its first response. A cookie or a URL takes it unescaped.</summary>
    public string? Token => Tracker.Token;

    internal SessionTracker Tracker { get; } = new();
}
