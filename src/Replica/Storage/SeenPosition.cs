namespace RaftCluster.Replica.Storage;

/// <summary>
/// The session token of the newest response that the device has received, stored in the SQLite table <c>seen</c>. Every
/// request sends it, so that a cluster which has lost a revision that the device knows rejects the request.
/// </summary>
/// <remarks>
/// A token is valid only in one history of the cluster, and a restore starts a new history. The parameter
/// <c>history</c> identifies one by the first token that the device received in it. Only <see cref="TokenIn"/> may be
/// called without the store's lock.
/// </remarks>
internal sealed class SeenPosition(SqliteFile file)
{
    private volatile Seen? _newest;
    private Seen? _saved;

    /// <summary>The token to send: the newest one of this history, or else its first.</summary>
    public string TokenIn(string history) => _newest is { } seen && seen.History == history ? seen.Token : history;

    /// <summary>Remembers a response's token, unless a newer one is known. This writes nothing yet.</summary>
    public void Observe(string history, string token, long revision)
    {
        if (_newest is not { } seen || seen.History != history || revision > seen.Revision)
        {
            _newest = new Seen(history, token, revision);
        }
    }

    public void Forget() => _newest = null;

    /// <summary>
    /// Stores the token if it has changed. Each write transaction calls this, so the token is committed together with
    /// the data of its response.
    /// </summary>
    public void Save()
    {
        if (_newest == _saved)
        {
            return;
        }

        file.Run("DELETE FROM seen");
        _saved = _newest;
        if (_saved is { } seen)
        {
            file.Run("INSERT INTO seen VALUES ($1, $2, $3)", seen.History, seen.Token, seen.Revision);
        }
    }

    /// <summary>Reads the stored token. A token in memory is kept, for the next transaction to store.</summary>
    public void Load()
    {
        _saved = file.Query("SELECT history, token, revision FROM seen")
            .Select(static row => new Seen(row.GetString(0), row.GetString(1), row.GetInt64(2)))
            .FirstOrDefault();
        _newest ??= _saved;
    }

    private sealed record Seen(string History, string Token, long Revision);
}
