using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// How long a row may be in a put. A stored row can outgrow <c>--max-value</c> by patches, merges and added columns, so
/// a put that imports it has higher limits.
/// </summary>
internal static class RowLimits
{
    /// <summary>The 4 MiB to which patches can bring a row, and the defaults of added columns.</summary>
    public const int MaxImportedRow = 5 << 20;

    /// <summary>The longest body of a put.</summary>
    /// <remarks>An export escapes each emoji, which makes it three times as long.</remarks>
    public static int OfJsonBody(RequestContext request, bool isImport) =>
        isImport ? 3 * MaxImportedRow : request.Node.Options.MaxValue;

    /// <summary>The longest value of kv in a put.</summary>
    public static int OfValue(RequestContext request, bool isImport) =>
        isImport ? MaxImportedRow : request.Node.Options.MaxValue;

    /// <summary>Refuses a row that is too long as it would be kept. An imported one is shortened first.</summary>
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
                ProblemCode.TooLarge, $"an imported row may have {MaxImportedRow} bytes, not {row.Length}", "body");
    }
}
