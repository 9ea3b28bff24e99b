namespace RaftCluster.Client;

/// <summary>
/// The session of one user, for a program that serves many users with one client. A session is a token that records
/// what the user has written and read. Pass the session in <see cref="ReadOptions"/> and <see cref="WriteOptions"/>, to
/// the client of any linked site, and those calls see at least that much. It is thread-safe.
/// </summary>
/// <remarks>If a cluster rejects the token, as after a restore, the call starts a new session.</remarks>
public sealed class ClientSession
{
    private const int MaxLength = 4096;

    /// <summary>Starts or continues a session.</summary>
    /// <param name="token">
    /// An earlier <see cref="Token"/>, as from a cookie. Null, or a text that does not look like a token, starts a new
    /// session.
    /// </param>
    public ClientSession(string? token = null)
    {
        var text = token?.Trim() ?? "";
        var mayBeToken = text.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_');
        Tracker.Token = mayBeToken && text.Length is > 0 and <= MaxLength ? text : null;
    }

    /// <summary>Its newest token; null before its first response. A cookie or a URL takes it unescaped.</summary>
    public string? Token => Tracker.Token;

    internal SessionTracker Tracker { get; } = new();
}
