using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Samples.Service;

/// <summary>Products in a table, with a patch that names its change.</summary>
internal static class Products
{
    internal static void MapProducts(this WebApplication app)
    {
        var client = app.Services.GetRequiredService<RaftClusterClient>();
        var products = client.Table("products", ShopJson.Default.Product);
        app.MapPut(
            "/products/{id}",
            async (string id, string name, CancellationToken aborted) =>
            {
                // A real service creates its tables in a deployment step.
                await client.Tables.EnsureSchemaAsync("products", new TableDefinition(), cancellation: aborted);
                await products.PutAsync(id, new Product(name, Price: null), cancellation: aborted);
            }
        );

        // The amount and the currency are replaced together, so concurrent changes never mix them.
        app.MapPut(
            "/products/{id}/price",
            async (string id, decimal amount, string currency, CancellationToken aborted) =>
            {
                var price = new Money(amount, currency);
                var result = await products.PatchAsync(
                    id,
                    p => p.Set(x => x.Price, price),
                    new() { ThrowOnRefusal = false },
                    aborted
                );
                return result is PutResult.NotFound ? Results.NotFound() : Results.Ok();
            }
        );
    }
}

internal sealed record Money(decimal Amount, string Currency);

internal sealed record Product(string Name, Money? Price);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(Product))]
internal sealed partial class ShopJson : JsonSerializerContext;
