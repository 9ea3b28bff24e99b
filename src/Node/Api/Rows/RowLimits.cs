using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// The size limits of a row in a put. A stored row can outgrow <c>--max-value</c> by patches, merges and added columns,
/// so a put that imports it has higher limits.
/// </summary>
internal static class RowLimits
{
    /// <summary>Allows for the 4 MiB that a row can reach by patches, plus the defaults of added columns.</summary>
    public const int MaxImportedRow = 5 << 20;

    /// <summary>The maximum length of a put's JSON body.</summary>
    /// <remarks>An export escapes each emoji as a surrogate pair, which turns 4 bytes into 12.</remarks>
    public static int MaxJsonBody(RequestContext request, bool isImport) =>
        isImport ? 3 * MaxImportedRow : request.Node.Options.MaxValue;

    /// <summary>The maximum length of a value of <c>kv</c> in a put.</summary>
    public static int MaxValue(RequestContext request, bool isImport) =>
        isImport ? MaxImportedRow : request.Node.Options.MaxValue;

    /// <summary>
    /// Rejects a row that is too long in its stored form. An imported row that is too long is first replaced by a
    /// shorter one, with those escapes undone.
    /// </summary>
    public static Problem? Check(RequestContext request, ref byte[] row, bool isImport)
    {
        if (!isImport)
        {
            return TableWrite.CheckLength(request, row);
        }

        if (row.Length > MaxImportedRow)
        {
            row = JsonText.WithoutEscapedPairs(row);
        }

        return row.Length <= MaxImportedRow
            ? null
            : new Problem(
                ProblemCode.TooLarge,
                $"an imported row may have at most {MaxImportedRow} bytes, not {row.Length}",
                "body"
            );
    }
}
