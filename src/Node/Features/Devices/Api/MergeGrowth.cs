using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Devices;

/// <summary>
/// Computes an upper bound for the bytes by which a row grows when a device's upload is merged into it. The leader
/// reserves that much of the caller's storage quota before it proposes the upload.
/// </summary>
/// <remarks>
/// It sums the growth of each member of the row's JSON. A member that shrinks counts as 0, and not as negative, because
/// another write may have shrunk it already by the time of the merge.
/// </remarks>
internal static class MergeGrowth
{
    // Two quotes, a colon and a comma.
    private const int MemberOverhead = 4;

    /// <param name="row">An insert or an update.</param>
    /// <param name="stored">The stored row; empty to count the uploaded row in full.</param>
    public static long Of(UploadTable table, UploadRow row, ReadOnlyMemory<byte> stored)
    {
        using var before = Parse(stored);
        using var after = Parse(row.Value);
        using var generated = Parse(row.Generated);
        var (oldMembers, newMembers, generatedMembers) = (MembersOf(before), MembersOf(after), MembersOf(generated));

        // A new row also needs two braces, but its last member has no comma.
        long growth = stored.IsEmpty ? 1 : 0;

        // First the declared columns. Columns is default for a table that declares none.
        foreach (var column in table.Columns.IsDefault ? [] : table.Columns)
        {
            if (!newMembers.Remove(column.Name, out var value))
            {
                // The upload omits this column. It may get a generated value (a time or a UUID), its constant default,
                // or the value that it has in rows that are older than the column. Count the longest.
                var generatedLength = generatedMembers.TryGetValue(column.Name, out var made) ? TextOf(made).Length : 0;
                growth += GrowthOfMember(
                    column.Name,
                    Math.Max(generatedLength, Math.Max(column.Default.Length, column.Earlier.Length))
                );
                continue;
            }

            // Merging a set or a map may keep all old items beside the new ones, so a changed one counts in full.
            var isExtended =
                column.Rule is ColumnRule.Set or ColumnRule.Map
                && oldMembers.TryGetValue(column.Name, out var old)
                && !TextOf(old).SequenceEqual(TextOf(value));
            growth += isExtended ? TextOf(value).Length : GrowthOfMember(column.Name, TextOf(value).Length);
        }

        // The loop has removed the declared columns from newMembers, so this adds the undeclared members.
        return growth + newMembers.Sum(member => GrowthOfMember(member.Key, TextOf(member.Value).Length));

        long GrowthOfMember(string name, int length) =>
            oldMembers.TryGetValue(name, out var replaced)
                ? Math.Max(0, length - TextOf(replaced).Length)
                : Encoding.UTF8.GetByteCount(name) + MemberOverhead + length;
    }

    private static JsonDocument? Parse(ReadOnlyMemory<byte> row) =>
        row.IsEmpty ? null : JsonDocument.Parse(row, new JsonDocumentOptions { MaxDepth = int.MaxValue });

    private static ReadOnlySpan<byte> TextOf(JsonElement value) => JsonMarshal.GetRawUtf8Value(value);

    // A name keeps its escapes, which take space too.
    private static Dictionary<string, JsonElement> MembersOf(JsonDocument? row)
    {
        var members = new Dictionary<string, JsonElement>(StringComparer.Ordinal);
        if (row is not null)
        {
            foreach (var member in row.RootElement.EnumerateObject())
            {
                members[Encoding.UTF8.GetString(JsonMarshal.GetRawUtf8PropertyName(member))] = member.Value;
            }
        }

        return members;
    }
}
