namespace Aspire.Hosting.ApplicationModel;

/// <summary>A cluster whose nodes are processes of the app host.</summary>
/// <param name="name">The resource's name, which is that of its connection string.</param>
/// <param name="endpoints">The nodes' HTTP endpoints.</param>
public sealed class RaftClusterResource(string name, IReadOnlyList<string> endpoints)
    : Resource(name),
        IResourceWithConnectionString
{
    /// <summary>The nodes' HTTP endpoints.</summary>
    public IReadOnlyList<string> Endpoints { get; } = endpoints;

    /// <inheritdoc/>
    public ReferenceExpression ConnectionStringExpression =>
        ReferenceExpression.Create($"Endpoints={string.Join(',', Endpoints)}");
}
