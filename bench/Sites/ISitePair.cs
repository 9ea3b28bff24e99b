namespace RaftCluster.Bench.Sites;

/// <summary>Two sites of one product with one table. All writes go to the first, and all reads to the second.</summary>
internal interface ISitePair : IAsyncDisposable
{
    /// <summary>The text in each row.</summary>
    static readonly string Text = new('x', 100);

    string Name { get; }

    /// <summary>Starts both, not linked yet.</summary>
    Task StartAsync(CancellationToken stop);

    /// <summary>Writes new rows in the product's quickest way.</summary>
    Task ImportAsync(int rows, CancellationToken stop);

    /// <summary>Shares the table in both directions.</summary>
    Task LinkAsync(CancellationToken stop);

    /// <summary>Has each client insert one row after the other, under random keys.</summary>
    /// <returns>How many were acknowledged.</returns>
    Task<long> LoadAsync(int clients, TimeSpan duration, CancellationToken stop);

    Task WriteAsync(string key, CancellationToken stop);

    Task<bool> HasArrivedAsync(string key, CancellationToken stop);

    Task<long> CountArrivedAsync(CancellationToken stop);
}
