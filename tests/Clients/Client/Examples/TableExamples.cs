using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client.Examples;

/// <summary>The manual's service with customers and orders, which <c>ShopTests</c> runs.</summary>
internal static class TableExamples
{
    internal static async Task<Product?> FirstAsync(Uri node)
    {
        #region tablefirst
        using var client = new RaftClusterClient(node); // Such as new Uri("http://127.0.0.1:8001").
        await client.Tables.EnsureSchemaAsync("products", new TableDefinition());
        var products = client.Table<Product>("products");

        await products.PutAsync("tea", new Product("Tea", Price: 4.5m, Stock: 7));
        await products.PatchAsync("tea", p => p.Set(x => x.Price, 5));
        await products.UpdateAsync("tea", tea => tea! with { Stock = tea.Stock - 1 });
        var product = (await products.GetAsync("tea")).Row?.Value;
        #endregion
        return product;
    }

    internal static TableClient<Order> WithContext(RaftClusterClient client)
    {
        #region tablenative
        var orders = client.Table("orders", ShopJson.Default.Order);
        #endregion
        return orders;
    }

    internal static async Task<(TableClient<Customer>, TableClient<Order>)> StartAsync(RaftClusterClient client)
    {
        #region tablestart
        await client.Tables.EnsureSchemaAsync(
            "customers",
            new TableDefinition { Columns = [new("email", ColumnType.Text)] },
            new() { Indexes = { ["email"] = new("email") { Unique = true } } });
        await client.Tables.EnsureSchemaAsync(
            "orders",
            new TableDefinition
            {
                Columns = [new("customer", ColumnType.Text), Column.Time("placed"), new("total", ColumnType.Number)],
            },
            new() { Indexes = { ["by-customer"] = new("customer", "placed") } });
        var customers = client.Table<Customer>("customers");
        var orders = client.Table<Order>("orders");
        #endregion
        return (customers, orders);
    }

    internal static async Task<bool> SignUpAsync(RaftClusterClient client, string id, string email, DateTimeOffset placed)
    {
        var customers = client.Table<Customer>("customers");
        var orders = client.Table<Order>("orders");
        #region tableunique
        try
        {
            await client.Transaction()
                .Then(customers.PutOperation(id, new Customer(email)))
                .Then(orders.PutOperation($"{id}/1", new Order(id, placed, Total: 12.5m)))
                .CommitAsync();
            return true;
        }
        catch (UniqueViolationException taken) when (taken.Index == "email")
        {
            return false; // Neither row was written.
        }
        #endregion
    }

    internal static async Task<bool> PayAsync(RaftClusterClient client, TableClient<Order> orders, string key)
    {
        #region tablepay
        await client.Tables.AddColumnAsync("orders", new Column("paid", ColumnType.Boolean).WithDefault(false));
        var payment = await client.Transaction()
            .If(orders[key].Column("paid", Comparison.Equal, false))
            .If(orders[key].Column("total", Comparison.LessOrEqual, 100))
            .Then(orders[key].Patch("""{"paid":true}"""u8.ToArray()))
            .Then(RowAddress.Kv($"reminders/{key}").Delete())
            .CommitAsync();
        return payment.Succeeded; // False if a condition does not hold. Nothing has changed then.
        #endregion
    }

    internal static async Task CorrectAsync(RaftClusterClient client, TableClient<Order> orders, string key)
    {
        #region tablepatch
        await orders.PatchAsync(key, p => p.Set(x => x.Total, 10));
        await client.Transaction()
            .If(RowAddress.In("customers", "ben").Exists())
            .Then(orders.PatchOperation(key, p => p.Set(x => x.Customer, "ben")))
            .CommitAsync();
        #endregion
    }

    internal static async Task<(RangePage<Order>, long)> NewestAsync(
        TableClient<Order> orders, string id, DateTimeOffset since, string? after)
    {
        #region tablepage
        var newest = new RangeQuery
        {
            Index = "by-customer",
            Where = [Filter.Equal("customer", id), Filter.Time("placed", Comparison.GreaterOrEqual, since)],
            Descending = true,
            PageSize = 20,
        };
        var page = await orders.ListPageAsync(newest, after); // Null for the first page, and then page.Next.
        var count = await orders.CountAsync(newest);
        #endregion
        return (page, count);
    }
}

#region tableproduct
internal sealed record Product(string Name, decimal Price, int Stock);
#endregion

#region tabletypes
internal sealed record Customer(string Email);

internal sealed record Order(string Customer, DateTimeOffset Placed, decimal Total);
#endregion

#region tablecontext
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(Customer))]
[JsonSerializable(typeof(Order))]
internal sealed partial class ShopJson : JsonSerializerContext;
#endregion
