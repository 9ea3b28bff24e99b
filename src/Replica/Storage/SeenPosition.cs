namespace RaftCluster.Replica.Storage;

/// <summary>
/// The session token of the newest response that the device has received. Every request sends it, so that a cluster
/// which has lost anything that the device knows rejects the request. It is stored in the SQLite table <c>seen</c>.
/// </summary>
/// <remarks>Only <see cref="TokenIn"/> may be called without the store's lock.</remarks>
internal sealed class SeenPosition(SqliteFile file)
{
    private volatile Seen? _newest;
    private Seen? _saved;

    /// <summary>The token to send. The token that names the history serves until a response has come.</summary>
    public string TokenIn(string history) => _newest is { } seen && seen.History == history ? seen.Token : history;

    /// <summary>Notes a response's token. <see cref="Save"/> stores it with what the response brought.</summary>
    public void Observe(string history, string token, long revision)
    {
        if (_newest is not { } seen || seen.History != history || revision > seen.Revision)
        {
            _newest = new Seen(history, token, revision);
        }
    }

    public void Forget() => _newest = null;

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

    /// <summary>Reads the stored token. One that was noted since stays, for the next transaction to store.</summary>
    public void Load()
    {
        _saved = file.Query("SELECT history, token, revision FROM seen")
            .Select(static row => new Seen(row.GetString(0), row.GetString(1), row.GetInt64(2)))
            .FirstOrDefault();
        _newest ??= _saved;
    }

    private sealed record Seen(string History, string Token, long Revision);
}
