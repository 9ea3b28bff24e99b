using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>The revisions that lead up to the end of a backup or a store.</summary>
/// <param name="History">The name of its incarnation: <c>CLUSTER-CLUSTERID-eEPOCH</c>.</param>
/// <param name="Branch">The name that its header gives its branch; null for none.</param>
/// <param name="Timelines">Its last revision, and the timelines that it lists.</param>
internal readonly record struct Reach(string History, string? Branch, Timelines Timelines);

/// <summary>
/// The revisions whose changes of access the restored rows account for: their own, and those that this restore or an
/// earlier one has read without a gap. A file that ends within them has nothing new, and every other file is a later
/// one. The rows keep them as a note, so what an administrator has enabled is not disabled again for the same reason.
/// </summary>
/// <remarks>
/// A cluster that is started on old copies of its disks makes the lost revisions again, but in a new timeline. So a
/// revision counts only together with its incarnation and its timeline. What can't be matched that way counts as later.
/// </remarks>
internal sealed class JudgedRevisions(IRowReader rows)
{
    private const string Note = "judged";

    // The last revision of each HISTORY/TIMELINE. For files that list no timelines, HISTORY/BRANCH has the highest.
    private readonly Dictionary<string, long> _last = Notes.ForkOf(rows, Note) is [_, ..] note
        ? JsonSerializer.Deserialize(note, OfflineJson.Default.DictionaryStringInt64)!
        : [];

    public bool HasAnyOf(string history) =>
        _last.Keys.Any(key => key.StartsWith($"{history}/", StringComparison.Ordinal));

    /// <summary>Whether it has a file's revisions up to one of them.</summary>
    public bool Has(Reach file, long revision) =>
        revision <= (file.Timelines.Listed.IsEmpty ? _last.GetValueOrDefault(KeyOfBranch(file)) : SharedWith(file));

    /// <summary>The last of a file's revisions that it is proven to have. It then has all earlier ones too.</summary>
    public long SharedWith(Reach file) =>
        SpansOf(file).Select(span => Math.Min(span.Last, _last.GetValueOrDefault(span.Key))).DefaultIfEmpty().Max();

    public void Add(Reach file)
    {
        foreach (var (key, last) in SpansOf(file).Append((KeyOfBranch(file), file.Timelines.Revision)))
        {
            _last[key] = Math.Max(last, _last.GetValueOrDefault(key));
        }
    }

    /// <summary>Encodes the transaction that stores the note.</summary>
    public byte[] Encode() =>
        Notes.EncodeFork(Note, JsonSerializer.SerializeToUtf8Bytes(_last, OfflineJson.Default.DictionaryStringInt64));

    private static string KeyOfBranch(Reach file) => $"{file.History}/{file.Branch}";

    private static IEnumerable<(string Key, long Last)> SpansOf(Reach file)
    {
        var (listed, last) = file.Timelines;
        for (var at = listed.Length - 1; at >= 0; at--)
        {
            if (listed[at].First <= last)
            {
                yield return ($"{file.History}/{listed[at].Id:x16}", last);
                last = listed[at].First - 1;
            }
        }
    }
}
