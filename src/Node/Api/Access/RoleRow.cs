using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>What a role may do to one key of <c>kv</c>, or to a range.</summary>
/// <param name="Key">The key, or the first one of the range.</param>
/// <param name="End">The exclusive end of the range, empty for no bound; null for a single key.</param>
internal sealed record KeyPermission(byte[] Key, byte[]? End, bool Reads, bool Writes)
{
    /// <summary>
    /// The range of keys. No key sorts below the zero byte, so a range from there starts at the beginning of the table.
    /// A single key ends at its successor, which is the key with a zero byte appended.
    /// </summary>
    public KeyRange Keys => new(Key is [0] ? [] : Key, End ?? [.. Key, 0]);

    /// <summary>Whether another one names the same keys in the same way.</summary>
    public bool HasKeysOf(KeyPermission other) =>
        Key.AsSpan().SequenceEqual(other.Key)
        && (End is null) == (other.End is null)
        && End.AsSpan().SequenceEqual(other.End);
}

/// <summary>A role that an administrator defined, as its row in <see cref="SystemTables.Roles"/> says.</summary>
/// <param name="Permissions">What it may do, in the order of the first keys.</param>
internal sealed record RoleRow(ImmutableArray<KeyPermission> Permissions)
{
    /// <summary>The maximum length of a name, in bytes of UTF-8.</summary>
    public const int MaxNameLength = 256;

    /// <summary>
    /// The maximum length of a role's row, in bytes. It is limited because each request of a user reads the user's
    /// roles.
    /// </summary>
    public const int MaxRowLength = 256 << 10;

    /// <summary>Whether a restore or a recovery has disabled it, so that its users get nothing from it.</summary>
    public bool IsDisabled { get; init; }

    /// <summary>Finds a role's row; null when there is none.</summary>
    public static Row? Find(IRowReader rows, string name) =>
        Encoding.UTF8.GetBytes(name) is { Length: >= 1 and <= MaxNameLength } key
            ? rows.Get(SystemTables.Roles, key, rows.Position.Revision)
            : null;

    public static RoleRow Read(ReadOnlyMemory<byte> stored)
    {
        using var json = JsonDocument.Parse(stored);
        return new RoleRow([
            .. json
                .RootElement.GetProperty("permissions")
                .EnumerateArray()
                .Select(static item => new KeyPermission(
                    item.GetProperty("key").GetBytesFromBase64(),
                    item.TryGetProperty("end", out var end) ? end.GetBytesFromBase64() : null,
                    item.GetProperty("read").GetBoolean(),
                    item.GetProperty("write").GetBoolean()
                )),
        ])
        {
            IsDisabled = Enabling.IsDisabled(json.RootElement),
        };
    }

    /// <summary>The role with a permission, which replaces one for the same keys.</summary>
    public RoleRow With(KeyPermission granted) =>
        this with
        {
            Permissions = Permissions
                .RemoveAll(granted.HasKeysOf)
                .Add(granted)
                .Sort(static (left, right) => left.Key.AsSpan().SequenceCompareTo(right.Key)),
        };

    public byte[] ToJson() =>
        Core.Tables.JsonText.Write(json =>
        {
            json.WriteStartObject();
            json.WriteStartArray("permissions");
            foreach (var permission in Permissions)
            {
                json.WriteStartObject();
                json.WriteBase64String("key", permission.Key);
                if (permission.End is { } end)
                {
                    json.WriteBase64String("end", end);
                }

                json.WriteBoolean("read", permission.Reads);
                json.WriteBoolean("write", permission.Writes);
                json.WriteEndObject();
            }

            json.WriteEndArray();
            Enabling.WriteField(json, IsDisabled);
            json.WriteEndObject();
        });
}

/// <summary>A role that a token was granted.</summary>
/// <param name="Created">
/// The revision that created the role. A role that is created later under the same name is not granted.
/// </param>
internal readonly record struct RoleGrant(string Name, long Created)
{
    public const int MaxPerToken = 64;

    /// <summary>Finds the role's row; null when the role was deleted.</summary>
    public Row? Find(IRowReader rows) => RoleRow.Find(rows, Name) is { } row && row.Created == Created ? row : null;
}
