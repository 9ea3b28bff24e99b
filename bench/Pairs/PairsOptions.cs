namespace RaftCluster.Bench.Pairs;

/// <summary>The options of a comparison between two builds.</summary>
/// <param name="Program">The build to judge.</param>
/// <param name="Before">The build to compare it with.</param>
/// <param name="Works">The kinds of requests.</param>
/// <param name="Pairs">How many pairs of clusters each kind gets.</param>
/// <param name="Turns">How often the clusters of a pair take turns.</param>
/// <param name="Starts">How many pairs of starts are timed; none if they are too few for an interval.</param>
/// <param name="Keys">How many rows, all written beforehand.</param>
/// <param name="Folder">Where data and logs go; removed afterwards.</param>
internal sealed record PairsOptions(
    string Program,
    string Before,
    IReadOnlyList<PairsWork> Works,
    int Pairs,
    int Turns,
    int Starts,
    int Keys,
    string Folder
);
