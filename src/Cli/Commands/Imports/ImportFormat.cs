namespace RaftCluster.Cli;

/// <summary>The program that exported a file. The formats differ in which fields are base64.</summary>
internal enum ImportFormat
{
    /// <summary>raftctl's and the nodes': key and value are text, and bytes are in <c>value64</c>.</summary>
    Raftctl,

    /// <summary>etcd's: key and value are base64.</summary>
    Etcd,

    /// <summary>Consul's: the key is text, the value base64.</summary>
    Consul,

    /// <summary>A spreadsheet's or a database's: a header, and a cell for each column.</summary>
    Csv,

    /// <summary>Any program's: objects, in an array or one after another. They may be in one of the formats above.</summary>
    Json,

    /// <summary>The same as <see cref="Json"/>, under the other name that <c>export</c> has for it.</summary>
    Ndjson,
}
