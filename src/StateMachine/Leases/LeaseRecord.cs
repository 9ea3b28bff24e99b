using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Leases;

/// <summary>
/// A lease, as stored in its row of <see cref="SystemTables.Leases"/>. The same lease always gives the same bytes:
/// <code>{"ttl":10000,"implicit":false,"created":1700000000000000,"owner":"…","on":["kv/app/"]}</code>
/// The members <c>owner</c>, <c>on</c>, <c>large</c> and <c>shared</c> are left out when they are not set. The row's
/// key is the id in decimal.
/// </summary>
/// <param name="TtlMs">How long it lasts without a keep-alive, in milliseconds.</param>
/// <param name="Implicit">Whether a put created it. Such a lease ends with its last row.</param>
/// <param name="Created">When it was created, in microseconds since 1970 (UTC).</param>
/// <param name="Owner">A label for people that names the requester; null if none was given.</param>
public sealed record LeaseRecord(long TtlMs, bool Implicit, long Created, string? Owner = null)
{
    /// <summary>The longest owner, of a lease or a lock, in bytes of UTF-8.</summary>
    public const int MaximumOwnerLength = 256;

    /// <summary>
    /// The maximum number of rows on a lease. They are all removed in one revision, so this bounds what a node applies,
    /// and what the change feed sends, at once.
    /// </summary>
    public const int MaximumRows = 10_000;

    /// <summary>
    /// The maximum number of rows on a large lease, such as those of etcd clients. A node can remove this many at once
    /// without losing its leadership.
    /// </summary>
    public const int MaximumRowsOfLarge = 100_000;

    /// <summary>Whether it may have up to <see cref="MaximumRowsOfLarge"/> rows.</summary>
    public bool IsLarge { get; init; }

    /// <summary>
    /// Identifies an implicit lease across sites, each of which has its own local id for it. It is 0 until the lease
    /// has been renewed in the log, unless it came from another site.
    /// </summary>
    public long SharedId { get; init; }

    /// <summary>How many rows it may have.</summary>
    public int MaxRows => IsLarge ? MaximumRowsOfLarge : MaximumRows;

    /// <summary>
    /// Its creator, for access checks: the scopes that the creator's token is limited to, or <c>$tokens/NAME</c> for a
    /// user with roles. It is empty if no creator is recorded, as for a token without limits.
    /// </summary>
    public ImmutableArray<string> On { get; init; } = [];

    public static byte[] KeyOf(long id) => Encoding.ASCII.GetBytes(id.ToString(NumberFormatInfo.InvariantInfo));

    public static long IdOf(ReadOnlySpan<byte> key)
    {
        Expect.That(
            long.TryParse(key, NumberStyles.None, NumberFormatInfo.InvariantInfo, out var id),
            "a lease's key must be its numeric id"
        );
        return id;
    }

    /// <summary>All stored leases of a view, each with the revision that created it.</summary>
    public static IEnumerable<(long Id, long Created, LeaseRecord Lease)> All(IRowReader view) =>
        view.Range(SystemTables.Leases, KeyRange.All, view.Position.Revision)
            .Select(row => (IdOf(row.Key.Span), row.Created, Read(row.Value.Span)));

    /// <summary>The row of a lease; null if there is none, or it is one of the <see cref="LeftOverLeases"/>.</summary>
    public static Row? Find(IRowReader view, long id) =>
        view.Get(SystemTables.Leases, KeyOf(id), view.Position.Revision) is { } row
        && !(IsImplicit(row.Value.Span) && LeftOverLeases.In(view)(row))
            ? row
            : null;

    /// <summary>The rows of the leases in a range, without the <see cref="LeftOverLeases"/>.</summary>
    public static IEnumerable<Row> Range(IRowReader view, KeyRange keys)
    {
        var isLeftOver = LeftOverLeases.In(view);
        return view.Range(SystemTables.Leases, keys, view.Position.Revision).Where(row => !isLeftOver(row));
    }

    /// <summary>Reads only <see cref="Implicit"/> from a lease's row. Texts in the row have escaped quotes.</summary>
    internal static bool IsImplicit(ReadOnlySpan<byte> json) => json.IndexOf("\"implicit\":true"u8) >= 0;

    /// <summary>Reads a lease's row.</summary>
    /// <exception cref="ExpectationException">It is not one that <see cref="ToJson"/> wrote.</exception>
    public static LeaseRecord Read(ReadOnlySpan<byte> json)
    {
        var ttl = 0L;
        var isImplicit = false;
        var created = 0L;
        var owner = (string?)null;
        ImmutableArray<string> on = [];
        var isLarge = false;
        var sharedId = 0L;
        try
        {
            var reader = new Utf8JsonReader(json);
            reader.Read();
            while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
            {
                var name = reader.GetString();
                reader.Read();
                switch (name)
                {
                    case "ttl":
                        ttl = reader.GetInt64();
                        break;
                    case "implicit":
                        isImplicit = reader.GetBoolean();
                        break;
                    case "created":
                        created = reader.GetInt64();
                        break;
                    case "owner":
                        owner = reader.GetString();
                        break;
                    case "on":
                        on =
                        [
                            .. JsonElement.ParseValue(ref reader).EnumerateArray().Select(scope => scope.GetString()!),
                        ];
                        break;
                    case "large":
                        isLarge = reader.GetBoolean();
                        break;
                    case "shared":
                        sharedId = reader.GetInt64();
                        break;
                    default:
                        throw new ExpectationException($"a lease's row has the unknown field {name}");
                }
            }
        }
        catch (Exception failure) when (failure is JsonException or InvalidOperationException or FormatException)
        {
            throw new ExpectationException($"a lease's row is not valid JSON: {failure.Message}");
        }

        Expect.That(ttl > 0, "a lease's row must have a positive TTL");
        return new LeaseRecord(ttl, isImplicit, created, owner)
        {
            On = on,
            IsLarge = isLarge,
            SharedId = sharedId,
        };
    }

    public byte[] ToJson()
    {
        var json = new RowJson();
        json.Begin('{');
        json.Member("ttl", TtlMs);
        json.Member("implicit", Implicit);
        json.Member("created", Created);
        json.Member("owner", Owner);
        if (!On.IsEmpty)
        {
            json.Begin('[', "on");
            foreach (var scope in On)
            {
                json.Item(scope);
            }

            json.End(']');
        }

        if (IsLarge)
        {
            json.Member("large", true);
        }

        if (SharedId != 0)
        {
            json.Member("shared", SharedId);
        }

        json.End('}');
        return json.ToArray();
    }
}
