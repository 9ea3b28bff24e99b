namespace RaftCluster.Cli;

internal interface IImportReader
{
    SortedSet<ImportFormat> Formats { get; }

    /// <summary>Whether the file indicates that its export was truncated.</summary>
    bool HasMore { get; }

    /// <summary>Reads the rows in order. An invalid one gets an <c>Error</c>, so that it can be skipped.</summary>
    /// <exception cref="InvalidDataException">The file is malformed or ambiguous. The message says where.</exception>
    IAsyncEnumerable<ImportedRow> ReadAsync(CancellationToken cancellation);
}
