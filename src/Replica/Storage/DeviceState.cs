using System.Security.Cryptography;

namespace RaftCluster.Replica.Storage;

/// <summary>
/// The device's id, its upload counter, and the cluster history that it follows. A restore starts a new history, in
/// which revisions mean something else. The properties cache the single row of the SQLite table <c>device</c>.
/// </summary>
internal sealed class DeviceState(SqliteFile file)
{
    // In milliseconds since 1970; 0 before the first sync.
    private long _synced;

    public string Id { get; private set; } = "";

    /// <summary>The number of the last upload that got a response.</summary>
    public long Number { get; private set; }

    /// <summary>
    /// Identifies the history: the first session token that the device received in it; null before that.
    /// </summary>
    public string? History { get; private set; }

    /// <summary>
    /// Whether the device knows which of its uploads this history has. After a restore it is false, until the device
    /// has compared its uploads with the cluster.
    /// </summary>
    public bool IsChecked { get; private set; }

    /// <summary>When the device last had all rows. Any thread may read it.</summary>
    public DateTimeOffset? LastSync =>
        Volatile.Read(ref _synced) is > 0 and var time ? DateTimeOffset.FromUnixTimeMilliseconds(time) : null;

    public static string NewId() => RandomNumberGenerator.GetHexString(32, lowercase: true);

    /// <summary>Inserts the row of a new file: a new id, no uploads, no history, and so nothing to check.</summary>
    public void Initialize() =>
        file.Run("INSERT INTO device SELECT $1, 0, NULL, 1, NULL WHERE NOT EXISTS (SELECT 1 FROM device)", NewId());

    public void Load()
    {
        foreach (var row in file.Query("SELECT id, number, history, is_checked, coalesce(synced, 0) FROM device"))
        {
            Id = row.GetString(0);
            Number = row.GetInt64(1);
            History = row[2] as string;
            IsChecked = row.GetBoolean(3);
            Volatile.Write(ref _synced, row.GetInt64(4));
        }
    }

    /// <summary>The user to whom the file belongs; null until a JWT has shown one.</summary>
    public (string Issuer, string Subject)? ReadUser()
    {
        foreach (var row in file.Query("SELECT issuer, subject FROM owner"))
        {
            return (row.GetString(0), row.GetString(1));
        }

        return null;
    }

    /// <summary>Adopts a user, unless the file already has one.</summary>
    public void RecordUser(string issuer, string subject) =>
        _ = file.Run("INSERT INTO owner SELECT $1, $2 WHERE NOT EXISTS (SELECT 1 FROM owner)", issuer, subject);

    /// <summary>Adopts a history, unless the device already has one.</summary>
    public void EnterHistory(string token) => Change("UPDATE device SET history = $1 WHERE history IS NULL", token);

    /// <summary>
    /// Forgets the history, because the cluster was restored. The restore may have lost uploads, so if the file retains
    /// any, they must be checked.
    /// </summary>
    public void LeaveHistory() =>
        Change("UPDATE device SET history = NULL, is_checked = NOT EXISTS (SELECT 1 FROM uploads)");

    public void RecordChecked() => Change("UPDATE device SET is_checked = 1");

    public void RecordAcknowledged(long number) => Change("UPDATE device SET number = $1", number);

    public void RecordSynced(DateTimeOffset time) =>
        Change("UPDATE device SET synced = $1", time.ToUnixTimeMilliseconds());

    /// <summary>
    /// Starts again as a new device, because the device and the cluster disagree about the uploads of the old id.
    /// </summary>
    public void AssignNewId() => Change("UPDATE device SET id = $1, number = 0", NewId());

    private void Change(string sql, params ReadOnlySpan<object?> values)
    {
        file.Run(sql, values);
        Load();
    }
}
