import java.util.Arrays;
import org.apache.spark.sql.SparkSession;

/** Runs SQL statements on the REST catalog at the first argument, which is named c, and prints the first row of each. */
public final class SparkSql {
    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().master("local[1]")
                .config("spark.ui.enabled", false)
                .config("spark.driver.host", "127.0.0.1")
                .config("spark.driver.bindAddress", "127.0.0.1")
                .config("spark.sql.shuffle.partitions", 1)
                .config("spark.sql.session.timeZone", "UTC")
                .config("spark.sql.catalog.c", "org.apache.iceberg.spark.SparkCatalog")
                .config("spark.sql.catalog.c.type", "rest")
                .config("spark.sql.catalog.c.cache-enabled", false)
                .config("spark.sql.catalog.c.uri", arguments[0])
                .getOrCreate();
        Arrays.stream(arguments).skip(1).flatMap(it -> spark.sql(it).collectAsList().stream().limit(1))
                .forEach(it -> System.out.println("row: " + it));
        spark.stop();
    }
}
