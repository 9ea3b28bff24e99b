namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The size limits of a Yjs document and its messages. A document is stored as rows of updates. A fold replaces them
/// with one editor's complete state.
/// </summary>
internal static class DocumentLimits
{
    /// <summary>The maximum bytes of a document's name.</summary>
    public const int Name = 700;

    /// <summary>The maximum bytes of an update, and of each row's part of a folded state.</summary>
    public const int Update = 3 << 20;

    /// <summary>
    /// The maximum bytes of an editor's complete state. The state of a document within <see cref="Rows"/> fits.
    /// </summary>
    public const int State = (int)Rows;

    /// <summary>The bytes that precede an update or a state in its message.</summary>
    public const int MessageHeader = 8;

    /// <summary>Beyond these bytes of rows, a document accepts only removals and folds.</summary>
    public const long Rows = 16 << 20;

    /// <summary>Beyond these bytes of rows, it accepts only folds.</summary>
    public const long RowsWithRemovals = 2 * Rows;

    /// <summary>
    /// The maximum number of clock ranges (runs of consecutive changes by one Yjs client) in a document's rows. A range
    /// can take as little as two bytes in a row, and 48 in memory, so the limit on bytes is not enough.
    /// </summary>
    public const int Ranges = 2_000_000;

    /// <summary>The maximum bytes of one editor's presence, such as its name and cursor.</summary>
    public const int Presence = 16 << 10;

    /// <summary>
    /// The number of Yjs clients whose presence one editor may report. A browser's tabs report for each other.
    /// </summary>
    public const int PresentClients = 256;

    /// <summary>Beyond these bytes that wait to be stored, the node reads no more from an editor.</summary>
    public const int Unstored = 64 << 10;

    /// <summary>Beyond these bytes that wait to be sent, the node closes an editor.</summary>
    public const int Unsent = 8 << 20;

    /// <summary>
    /// The bytes of memory for a clock range, which is stored in its row's outline and in the union of all outlines.
    /// </summary>
    public const int CostOfRange = 48;

    /// <summary>The bytes of memory for a row's outline besides its ranges.</summary>
    public const int CostOfRow = 384;

    /// <summary>The memory that is charged for a waiting message besides its bytes.</summary>
    public const int CostOfMessage = 128;
}
