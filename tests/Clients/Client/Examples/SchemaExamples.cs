using RaftCluster.Client;

namespace RaftCluster.Tests.Client.Examples;

/// <summary>The manual's change of a definition, which <c>ShopTests</c> runs.</summary>
internal static class SchemaExamples
{
    internal static async Task<DefineResult> ReplaceAsync(RaftClusterClient client)
    {
        #region replace
        var current = (await client.Tables.GetAsync("orders"))!;
        var result = await client.Tables.ReplaceAsync(
            "orders",
            current with { MaxRows = 1_000_000 },
            new() { When = Precondition.AtRevision(current.Revision!.Value) });
        #endregion
        return result;
    }
}
