using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// The incarnations from which restored rows descend. A restore or a recovery records in <see cref="Notes"/> where the
/// new incarnation forks from its parent, and which tokens, roles and issuers it inherits.
/// </summary>
/// <remarks>
/// Without that record, a later restore can't tell what an incarnation has revoked from what it never had. For example,
/// a test copy is restored from Monday's backup, and the original creates a token on Tuesday. The copy's backups lack
/// that token, just as if it had been deleted there.
/// </remarks>
internal sealed class Lineage
{
    private const int BytesPerEntry = 1 << 20;

    private readonly List<string> _ancestors;

    // For each incarnation, the revision up to which the rows already reflect its revocations.
    private readonly Dictionary<string, long> _known = [];

    /// <param name="rows">Restored rows.</param>
    /// <param name="incarnation">The name of the incarnation that has written them.</param>
    public Lineage(IRowReader rows, string incarnation)
    {
        _known[incarnation] = rows.Position.Revision;
        _ancestors = [incarnation];
        foreach (var (_, fork) in ForksOf(rows, incarnation))
        {
            _ancestors.Add(fork.Parent);
            foreach (var (other, revision) in fork.Known.Append(new(fork.Parent, fork.Revision)))
            {
                _known[other] = Math.Max(revision, _known.GetValueOrDefault(other));
            }
        }
    }

    /// <summary>The transactions that record the start of an incarnation, grouped into entries.</summary>
    public static IEnumerable<byte[][]> Record(string incarnation, Fork fork, IEnumerable<InheritedAccess> inherited)
    {
        List<byte[]> entry = [];
        var bytes = 0;
        foreach (var one in inherited)
        {
            var json = JsonSerializer.SerializeToUtf8Bytes(one, OfflineJson.Default.InheritedAccess);
            entry.Add(Notes.EncodeFork(NoteOf(incarnation, one.Table, one.Name), json));
            bytes += json.Length;
            if (bytes >= BytesPerEntry)
            {
                yield return [.. entry];
                (entry, bytes) = ([], 0);
            }
        }

        // The fork comes last, because it says that the list before it is complete.
        var last = JsonSerializer.SerializeToUtf8Bytes(fork, OfflineJson.Default.Fork);
        yield return [.. entry, Notes.EncodeFork(incarnation, last)];
    }

    /// <summary>
    /// Finds the newest recorded start that a later incarnation descends from, and whose revocations the restored rows
    /// reflect. All that it has changed since is news.
    /// </summary>
    /// <returns>
    /// The incarnation that began there, and whether its record is in the restored rows instead of the later ones. Null
    /// if no start is recorded, or if the later incarnation descends from the restore's target itself.
    /// </returns>
    public (string Incarnation, bool IsOwn)? FindKnownStart(IRowReader later, string incarnation)
    {
        foreach (var (child, fork) in ForksOf(later, incarnation))
        {
            if (_ancestors.Contains(child))
            {
                break;
            }

            if (Knows(fork.Parent, fork.Revision))
            {
                return (child, IsOwn: false);
            }

            // Both have left this parent, and the restored rows did so first.
            if (_ancestors.IndexOf(fork.Parent) is > 0 and var parent)
            {
                return (_ancestors[parent - 1], IsOwn: true);
            }
        }

        return null;
    }

    /// <summary>Whether a later incarnation is proven to descend from another cluster of the same name.</summary>
    public bool IsUnrelatedTo(IRowReader later, string incarnation)
    {
        var (own, other) = (_ancestors[^1], ForksOf(later, incarnation).LastOrDefault().Fork?.Parent ?? incarnation);
        return own != other && LaterFile.EpochOf(own) == 1 && LaterFile.EpochOf(other) == 1;
    }

    /// <summary>The version of a token, role or issuer against which a later incarnation's versions are news.</summary>
    /// <param name="rows">The rows that have the record of the start.</param>
    /// <param name="start">The incarnation that <see cref="FindKnownStart"/> has found.</param>
    /// <returns>Null if it began without one.</returns>
    public AccessVersion? VersionAtStart(IRowReader rows, string start, string table, string name)
    {
        if (Notes.ForkOf(rows, NoteOf(start, table, name)) is not [_, ..] note)
        {
            return null;
        }

        // The restore that began it has repeated some reductions. If the restored rows reflect those already, they may
        // have been made up for since, as when a token got a new secret.
        var one = JsonSerializer.Deserialize(note, OfflineJson.Default.InheritedAccess)!;
        var isRepetitionKnown = one.Repeated is { } repeated && repeated.All(from => Knows(from.Key, from.Value));
        return (isRepetitionKnown ? one.Left : one.Value) is { } value ? new AccessVersion(one.Created, value) : null;
    }

    private bool Knows(string incarnation, long revision) =>
        _known.TryGetValue(incarnation, out var known) && revision <= known;

    /// <summary>The recorded starts of an incarnation and of its ancestors, the newest first.</summary>
    private static IEnumerable<(string Incarnation, Fork Fork)> ForksOf(IRowReader rows, string incarnation)
    {
        // A parent has a lower epoch, so this ends.
        while (Notes.ForkOf(rows, incarnation) is [_, ..] note)
        {
            var fork = JsonSerializer.Deserialize(note, OfflineJson.Default.Fork)!;
            yield return (incarnation, fork);
            incarnation = fork.Parent;
        }
    }

    // A name may be as long as a whole key.
    private static string NoteOf(string incarnation, string table, string name) =>
        $"{incarnation}/{table}/{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)))}";
}

/// <summary>Where an incarnation began.</summary>
/// <param name="Parent">The incarnation that was restored or recovered.</param>
/// <param name="Revision">The last revision that it has from its parent.</param>
/// <param name="Known">For each incarnation, the revision up to which the restore has repeated its revocations.</param>
internal sealed record Fork(string Parent, long Revision, Dictionary<string, long> Known);

/// <summary>A token, a role or an issuer that an incarnation has from its parent.</summary>
/// <param name="Created">The revision that created its row.</param>
/// <param name="Value">Its row at the fork.</param>
internal sealed record InheritedAccess(string Table, string Name, long Created, byte[] Value)
{
    /// <summary>For each incarnation, the last revision whose reduction the restore has repeated; null for none.</summary>
    public Dictionary<string, long>? Repeated { get; init; }

    /// <summary>Its row after those reductions; null if there were none, or if they have revoked it.</summary>
    public byte[]? Left { get; init; }

    /// <summary>Reads all tokens, roles and issuers.</summary>
    public static List<InheritedAccess> Of(IRowReader rows) =>
        [
            .. from table in (string[])[SystemTables.Tokens, SystemTables.Roles, SystemTables.Issuers]
            from row in rows.Range(table, KeyRange.All, rows.Position.Revision)
            select new InheritedAccess(table, Encoding.UTF8.GetString(row.Key.Span), row.Created, row.Value.ToArray()),
        ];
}
