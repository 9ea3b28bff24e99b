using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Devices;

/// <summary>The most that merging an uploaded row can add to the stored one.</summary>
/// <remarks>
/// A member that shrinks makes up for none that grows, because another write may have shrunk it before this is merged.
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

        // The outer braces take one byte more than the last comma.
        long growth = stored.IsEmpty ? 1 : 0;
        foreach (var column in table.Columns.IsDefault ? [] : table.Columns)
        {
            if (!newMembers.Remove(column.Name, out var value))
            {
                var byDefault = generatedMembers.TryGetValue(column.Name, out var made) ? TextOf(made).Length : 0;
                growth += Over(
                    column.Name,
                    Math.Max(byDefault, Math.Max(column.Default.Length, column.Earlier.Length))
                );
                continue;
            }

            // A set or a map may keep all that it has.
            var isExtended =
                column.Rule is ColumnRule.Set or ColumnRule.Map
                && oldMembers.TryGetValue(column.Name, out var old)
                && !TextOf(old).SequenceEqual(TextOf(value));
            growth += isExtended ? TextOf(value).Length : Over(column.Name, TextOf(value).Length);
        }

        return growth + newMembers.Sum(member => Over(member.Key, TextOf(member.Value).Length));

        long Over(string name, int length) =>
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
