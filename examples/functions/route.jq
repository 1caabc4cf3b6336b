# Drops test orders, masks the card number, and routes each order to the topic of its region.
select(.value.test | not)
| .value.card |= "****" + .[-4:]
| .topic = "orders." + .value.region
