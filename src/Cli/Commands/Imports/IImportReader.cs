namespace RaftCluster.Cli;

/// <summary>Reads the rows of a file to import.</summary>
internal interface IImportReader
{
    /// <summary>The formats encountered so far.</summary>
    SortedSet<ImportFormat> Formats { get; }

    /// <summary>Whether the file indicates that its export was truncated.</summary>
    bool HasMore { get; }

    /// <summary>Reads the rows in order. An invalid one gets an <c>Error</c>, so that it can be skipped.</summary>
    /// <exception cref="InvalidDataException">The file is malformed or ambiguous. The message says where.</exception>
    IAsyncEnumerable<ImportedRow> ReadAsync(CancellationToken cancellation);
}
