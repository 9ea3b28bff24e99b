using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// Writes the rows of <see cref="SystemTables.Devices"/>. Each device has one with the outcome of its last upload,
/// including the writes that were rejected. Each token with a quota has one that counts its devices and their bytes.
/// </summary>
internal static class DeviceRows
{
    /// <summary>
    /// This many bytes of each outcome do not count against the quota, so a known device with few conflicts is never
    /// blocked.
    /// </summary>
    private const int FreeBytes = 512;

    /// <summary>Stores a device's outcome, whose token must be that of the sender's limit.</summary>
    /// <returns>
    /// A message if the token's quota is exceeded; otherwise null. With a message, the caller must fail the
    /// transaction, which discards what was written here.
    /// </returns>
    public static string? Store(Overlay rows, UploadSender sender, DeviceRecord record)
    {
        var value = record.ToBytes();
        var change = Usage.Of(value.Length);

        // The new outcome replaces the old one, whose usage returns to the token that it counted against.
        if (
            rows.Find(SystemTables.Devices, sender.Key.Span) is { } old
            && DeviceRecord.Read(old.Value).Token is { } oldToken
        )
        {
            var oldUsage = Usage.Of(old.Value.Length);
            if (oldToken == record.Token)
            {
                change -= oldUsage;
            }
            else
            {
                _ = AddUsage(rows, oldToken, Usage.None - oldUsage);
            }
        }

        rows.Put(SystemTables.Devices, sender.Key.Span, SystemTables.ContentType, value);
        if (sender.Limit is not { } quota || change == Usage.None)
        {
            return null;
        }

        var used = AddUsage(rows, quota.Token, change);
        return FindQuotaError(quota, used, change);
    }

    /// <summary>The message if a change has taken a token's usage beyond its quota; otherwise null.</summary>
    private static string? FindQuotaError(DeviceQuota quota, Usage used, Usage change)
    {
        var advice = $"an administrator frees them with 'raftctl device forget --of-token {quota.Token}'";
        // Only growth is rejected, so a token that is over its quota can still replace an outcome by a smaller one.
        if (change.Devices > 0 && used.Devices > quota.Devices)
        {
            return FormattableString.Invariant($"the token '{quota.Token}' may have {quota.Devices} devices; {advice}");
        }

        return change.Bytes > 0 && used.Bytes > quota.Bytes
            ? FormattableString.Invariant(
                $"the refusals of the token '{quota.Token}' may take {quota.Bytes} bytes in $devices; {advice}"
            )
            : null;
    }

    /// <summary>Deletes a device's row, and returns its usage to its token's quota.</summary>
    /// <returns>Whether the device had a row.</returns>
    public static bool Forget(Overlay rows, ReadOnlySpan<byte> key)
    {
        if (rows.Find(SystemTables.Devices, key) is not { } row)
        {
            return false;
        }

        if (DeviceRecord.Read(row.Value).Token is { } token)
        {
            _ = AddUsage(rows, token, Usage.None - Usage.Of(row.Value.Length));
        }

        return rows.Delete(SystemTables.Devices, key);
    }

    /// <summary>Adds a change, which may be negative, to a token's row. A token without devices has no row.</summary>
    /// <returns>What the token uses after the change.</returns>
    private static Usage AddUsage(Overlay rows, string token, Usage change)
    {
        // A device's key is hexadecimal, so these keys sort after all of them.
        var key = Encoding.UTF8.GetBytes($"token/{token}");
        var used = change;
        if (rows.Find(SystemTables.Devices, key) is { } row)
        {
            using var json = JsonDocument.Parse(row.Value);
            used = new Usage(
                change.Devices + json.RootElement.GetProperty("devices").GetInt64(),
                change.Bytes + json.RootElement.GetProperty("bytes").GetInt64()
            );
        }

        if (used.Devices == 0)
        {
            rows.Delete(SystemTables.Devices, key);
        }
        else
        {
            var text = FormattableString.Invariant($$"""{"devices":{{used.Devices}},"bytes":{{used.Bytes}}}""");
            rows.Put(SystemTables.Devices, key, SystemTables.ContentType, Encoding.UTF8.GetBytes(text));
        }

        return used;
    }

    private readonly record struct Usage(long Devices, long Bytes)
    {
        public static Usage None => default;

        public static Usage operator -(Usage one, Usage other) =>
            new(one.Devices - other.Devices, one.Bytes - other.Bytes);

        /// <summary>What one device uses whose outcome has this length.</summary>
        public static Usage Of(int length) => new(1, Math.Max(0, length - FreeBytes));
    }
}
